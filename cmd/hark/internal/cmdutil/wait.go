package cmdutil

import (
	"cmp"
	"sync"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// SlowAfter is how long a wait lasts before the command names it.
func (env *Env) SlowAfter() time.Duration { return cmp.Or(env.Hooks.Slow, 3*time.Second) }

// SayIfSlow names a wait, unless stop is called within SlowAfter. A command prints each such line once, because
// it may repeat a request many times. Nothing is printed after stop has returned. stop may be called again.
func (env *Env) SayIfSlow(m text.Message, pairs ...string) (stop func()) {
	line := text.Printable(env.Say(m, pairs...))
	printed := make(chan struct{})
	timer := time.AfterFunc(env.SlowAfter(), func() {
		defer close(printed)
		if _, isRepeated := env.namedWaits.LoadOrStore(line, true); !isRepeated {
			env.Log(line)
		}
	})
	return sync.OnceFunc(func() {
		if !timer.Stop() {
			<-printed
		}
	})
}
