package informer

import (
	"context"
	"errors"
	"fmt"
)

// WaitListed is like WaitSync, but also waits for the objects of the namespaces
// that the informer has synced without. Namespaces that enter the scope later do
// not count, or the wait might never end. After one success it always returns nil.
func (h *Handler) WaitListed(ctx context.Context) error {
	if h.isListed.Load() {
		return nil
	}
	if err := h.WaitSync(ctx); err != nil {
		return err
	}

	for name := range h.informer.Unlisted() {
		if err := h.awaitPart(ctx, name); err != nil {
			return err
		}
	}

	// A namespace may have been listed after the handler has synced, but before the
	// loop above.
	if h.informer.parts.isDivided.Load() {
		if err := h.Flush(ctx); err != nil {
			return err
		}
	}
	h.isListed.Store(true)
	return nil
}

// awaitPart waits until a part is listed, or has left the scope.
func (h *Handler) awaitPart(ctx context.Context, name string) error {
	for {
		changed := h.informer.nextChange()
		failure, isUnlisted := h.informer.Unlisted()[name]
		if !isUnlisted {
			return nil
		}

		select {
		case <-changed:
		case <-h.closing:
			return errClosed
		case <-h.informer.ended:
			return ErrStopped
		case <-ctx.Done():
			return errors.Join(
				fmt.Errorf("informer: namespace %q is not synced (%w)", name, context.Cause(ctx)),
				failure.OrNil())
		}
	}
}
