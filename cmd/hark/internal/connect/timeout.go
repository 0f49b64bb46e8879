package connect

import (
	"context"
	"errors"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/kube"
)

// DefaultTimeout limits each of the first requests to a server, such as those
// for discovery, so that a wrong address is reported within 10 seconds.
const DefaultTimeout = 8 * time.Second

// ErrNoAnswer is the error in the ServerError of a request that exceeded the
// limit of WithTimeout. Its text names the default limit; Explain reports the
// one that was actually used.
var ErrNoAnswer = errors.New("no answer within " + DefaultTimeout.String())

// ServerError is a failed request, together with the server that it was sent to.
type ServerError struct {
	Host string
	Err  error

	limit time.Duration // the time limit to report if Err is ErrNoAnswer
}

func (e *ServerError) Error() string { return hostOf(e.Host) + ": " + e.Err.Error() }

func (e *ServerError) Unwrap() error { return e.Err }

// Timeout returns the limit of WithTimeout: DefaultTimeout, or a longer
// --request-timeout.
func (f *Flags) Timeout() time.Duration {
	// Config reports an invalid value.
	timeout, _ := clientcmd.ParseTimeout(f.Overrides.Timeout)
	return max(timeout, DefaultTimeout)
}

// WithTimeout runs step, which sends one of the first requests to the server,
// with a time limit. If the server or a credential plugin is slow, the user is
// told what the command is waiting for.
//
// A credential plugin may wait for a login in a browser, so its time does not
// count. With a plugin, the limit therefore applies only from the moment that a
// request has its credentials until its response begins, and step may be called
// more than once.
//
// The error is a *ServerError, or the cause of ctx.
func WithTimeout[T any](
	ctx context.Context, env *cmdutil.Env, client *kube.Client, limit time.Duration,
	step func(context.Context) (T, error),
) (T, error) {
	limited, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(limit, func() { cancel(ErrNoAnswer) })
	defer timer.Stop()

	notice := &waitNotice{env: env}
	defer notice.end()
	server := hostOf(client.Config().Host)

	var loggingIn atomic.Bool
	if plugin := client.Config().ExecProvider; plugin == nil {
		notice.begin(text.WaitingForAnswer, "server", server)
	} else {
		// The plugin runs first, so the clock stands still until GetConn.
		timer.Stop()
		loggingIn.Store(true)
		notice.begin(text.WaitingForPlugin, "command", filepath.Base(plugin.Command))

		limited = httptrace.WithClientTrace(limited, &httptrace.ClientTrace{
			// A request asks for a connection only once it has its credentials,
			// so this marks the end of the login and starts the clock.
			GetConn: func(string) {
				loggingIn.Store(false)
				timer.Reset(limit)
				notice.begin(text.WaitingForAnswer, "server", server)
			},
			// The clock stops at the response, because the plugin may then run
			// again.
			GotFirstResponseByte: func() { timer.Stop() },
		})
	}

	// The timer above is stopped during the login, but a request also has a time
	// limit of its own. If that expires during the login, the request has not
	// reached the server yet, so it is repeated.
	result, err := step(limited)
	for loggingIn.Load() && errors.Is(err, os.ErrDeadlineExceeded) {
		result, err = step(limited)
	}

	switch {
	case err == nil:
		return result, nil
	case ctx.Err() != nil:
		return result, context.Cause(ctx)
	case limited.Err() != nil:
		err = ErrNoAnswer
	}
	return result, &ServerError{Host: client.Config().Host, limit: limit, Err: err}
}

// waitNotice tells the user what a slow step is waiting for. It is safe for
// concurrent use, because discovery sends requests in parallel.
type waitNotice struct {
	env *cmdutil.Env

	mu sync.Mutex // guards the fields below
	// stop cancels the notice of the current wait. It is nil before the first
	// call of begin.
	stop func()
	// ended makes begin do nothing, because a request may outlive its step.
	ended bool
}

// begin ends the current wait, if any, and begins a new one. The message is
// logged only if the new wait turns out to be slow.
func (w *waitNotice) begin(m text.Message, pairs ...string) {
	w.mu.Lock()
	if w.ended {
		w.mu.Unlock()
		return
	}
	stopPrevious := w.stop
	w.stop = w.env.SayIfSlow(m, pairs...)
	w.mu.Unlock()

	// Stopping may wait for a write to standard error, so the lock is not held.
	if stopPrevious != nil {
		stopPrevious()
	}
}

// end ends the current wait, and prevents further ones. It must follow a call of
// begin.
func (w *waitNotice) end() {
	w.mu.Lock()
	w.ended = true
	stop := w.stop
	w.mu.Unlock()
	stop()
}
