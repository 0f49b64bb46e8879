package cluster

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"
)

// testMargin is the time between the end of a start and the test's deadline. It is
// for the error message.
const testMargin = 10 * time.Second

// Start starts a control plane with default options and closes it when the test
// ends.
func Start(t testing.TB) *Cluster {
	t.Helper()
	return StartWith(t, Options{})
}

// StartWith starts a control plane and closes it when the test ends. Progress of
// the build goes to standard error by default. A build can take longer than the
// default timeout of go test, ten minutes. Its finished binaries are kept.
func StartWith(t testing.TB, o Options) *Cluster {
	t.Helper()
	if o.Build.Progress == nil {
		o.Build.Progress = os.Stderr
	}
	ctx, cancel := withTestDeadline(t)
	defer cancel()
	c, err := New(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// withTestDeadline returns a context that ends shortly before the test's deadline.
func withTestDeadline(t testing.TB) (context.Context, context.CancelFunc) {
	limited, ok := t.(interface{ Deadline() (time.Time, bool) })
	if !ok {
		return context.WithCancel(t.Context())
	}
	deadline, ok := limited.Deadline()
	if !ok {
		return context.WithCancel(t.Context())
	}
	return context.WithDeadlineCause(t.Context(), deadline.Add(-testMargin), fmt.Errorf(
		"the test reached its deadline: increase -timeout, or first run go run %s build",
		"github.com/gocampus/hark/test/cluster/cmd/hark-cluster"))
}
