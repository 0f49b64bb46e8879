package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
)

// Run runs this controller alone, as Manager.Run does for all. A controller's
// life has four steps:
//
//  1. prepare checks the options, without the server.
//  2. connect waits until the server has the kinds, and starts their informers.
//  3. The core reconciles until ctx ends.
//  4. run releases the finalizer and the informers.
func (c *Controller) Run(ctx context.Context) error {
	if wasStarted := c.started.Swap(true); wasStarted {
		return c.prefixName(errors.New("Run was called twice; create a new controller"))
	}
	return c.manager.run(ctx, []*Controller{c})
}

// prefixName adds the name of the controller to an error, which may be nil.
func (c *Controller) prefixName(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("hark: controller %s: %w", c.name, err)
}

// prepare makes the checks that need no server. It also fills in the GVK of
// each kind, and adds the kind to the status.
func (c *Controller) prepare() error {
	for _, name := range c.finalizerNames {
		if err := finalizer.ValidateName(name); err != nil {
			return err
		}
	}

	for _, k := range c.cache.kinds {
		for _, w := range k.watches {
			names := factory.Rule{Names: factory.NamesOf(w.Namespaces...)}
			if err := cmp.Or(names.Validate(), w.sourceOptions().Validate()); err != nil {
				return fmt.Errorf("%s: %w", k.goType, err)
			}
		}

		if k.gvk.Empty() {
			gvk, err := c.manager.client.GVKFor(reflect.New(k.goType).Interface())
			if err != nil {
				return err
			}
			k.gvk = gvk
		}
		c.setKindStatus(k, nil)
	}
	return nil
}

// run runs the controller until ctx ends, and then releases its finalizer and
// its informers.
func (c *Controller) run(ctx context.Context) error {
	defer c.cache.disconnect()
	defer c.releaseFinalizer()

	// The deferred calls run in reverse: cancel ends the goroutine below before
	// Wait waits for it.
	var logging sync.WaitGroup
	defer logging.Wait()
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	c.cache.running = running

	logging.Go(func() {
		select {
		case <-c.core.Synced():
			c.log().Info("controller started")
		case <-running.Done():
		}
	})

	err := c.core.Run(ctx, c.connect)
	if ctx.Err() != nil && !chans.IsClosed(c.cache.connected) {
		// The core has no informers yet, so its error cannot name the kinds that
		// were missing.
		return fmt.Errorf("%w while %s", context.Cause(ctx), c.status().Waiting)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return errors.Join(err, controller.Unfinished("without a clean-up", c.lost))
}

// connect waits until the server has all kinds, and gives the core its sources.
func (c *Controller) connect(ctx context.Context) error {
	defer close(c.cache.connecting)

	if err := c.waitForKinds(ctx); err != nil {
		return err
	}

	// Make the remaining checks before any informer starts.
	for _, k := range c.cache.kinds {
		options := listwatch.OptionsFor(listwatch.Options{}, k.goType)
		if err := c.factory.CheckView(ctx, k.kind, options); err != nil {
			return err
		}
	}
	if err := c.claimFinalizer(ctx); err != nil {
		return err
	}

	for _, k := range c.cache.kinds {
		if err := c.connectKind(k); err != nil {
			return err
		}
	}
	c.connectNamespaces()
	close(c.cache.connected)
	return nil
}

// waitForKinds waits until the server has all required kinds, and sets the field
// kind of each. It looks for all at once, so that the status names every missing
// one.
func (c *Controller) waitForKinds(ctx context.Context) error {
	errs := make([]error, len(c.cache.kinds))
	var finding sync.WaitGroup
	for i, k := range c.cache.kinds {
		if k.isOptional() {
			// The kind may never appear, so a guess has to do.
			k.kind = listwatch.GuessKind(k.gvk)
			continue
		}
		finding.Go(func() {
			k.kind, errs[i] = c.factory.WaitKind(ctx, k.gvk, func(reason error) {
				c.setKindStatus(k, reason)
			})
			if errs[i] == nil {
				c.setKindStatus(k, nil)
			}
		})
	}
	finding.Wait()
	return errors.Join(errs...)
}
