package cmdutil

import (
	"cmp"
	"sync"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// SlowAfter returns how long a command waits for something before it tells the
// user what it is waiting for.
func (env *Env) SlowAfter() time.Duration { return cmp.Or(env.Hooks.Slow, 3*time.Second) }

// SayIfSlow logs what the command is waiting for, unless stop is called within
// SlowAfter. Each distinct line is logged only once, because a command may
// repeat a request many times.
//
// Nothing is printed after stop has returned. It is safe to call stop more than
// once.
func (env *Env) SayIfSlow(m text.Message, pairs ...string) (stop func()) {
	line := text.Printable(env.Say(m, pairs...))
	printed := make(chan struct{})
	timer := time.AfterFunc(env.SlowAfter(), func() {
		defer close(printed)
		env.LogOnce(line)
	})

	return sync.OnceFunc(func() {
		if !timer.Stop() {
			// The timer has fired, and may still be writing its line.
			<-printed
		}
	})
}
