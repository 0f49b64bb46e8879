package cluster

import (
	"context"
	"fmt"
	"time"
)

const (
	pollInterval = 50 * time.Millisecond
	pollTimeout  = 5 * time.Second // of one call of ready
)

// await polls until ready returns nil. When ctx ends it returns a *ServerError
// about the named server. It also fails if any server ends.
func (c *Cluster) await(ctx context.Context, server string, ready func(context.Context) error) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		once, cancel := context.WithTimeout(ctx, pollTimeout)
		err := ready(once)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-c.done:
			return c.Err()
		case <-c.closing:
			return ErrClosed
		case <-ctx.Done():
			return c.notReady(ctx, server, err)
		}
	}
}

// notReady returns the error of a server that did not become ready.
func (c *Cluster) notReady(ctx context.Context, server string, last error) error {
	e := &ServerError{Server: server, Err: fmt.Errorf("%w; last: %w", context.Cause(ctx), last)}
	if p := c.process(server); p != nil {
		e.Log = tailOfFile(p.log)
	}
	return e
}
