package cases

import (
	"fmt"
	"sync"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
)

// recorder records the events of a handler, such as "ADDED a=1 initial" or "MODIFIED a=1>2 watch".
// A "?" at the end means FinalStateUnknown.
type recorder struct {
	mu    sync.Mutex
	lines []string
}

func (l *recorder) note(e informer.Event) {
	text := fmt.Sprintf("%s %s=%s %s", e.Type, e.Key.Name, number(e.Object()), e.Cause)
	if e.Old != nil && e.New != nil {
		text = fmt.Sprintf("%s %s=%s>%s %s", e.Type, e.Key.Name, number(e.Old), number(e.New), e.Cause)
	}
	if e.FinalStateUnknown {
		text += "?"
	}
	l.add(text)
}

func (l *recorder) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
}

// number returns the field n of a ConfigMap.
func number(o *wire.Object) string {
	m, err := codec.As[corev1.ConfigMap](o)
	if err != nil {
		return "(" + err.Error() + ")"
	}
	return m.Data["n"]
}

// take returns the lines since the last take, when all goroutines are blocked.
func (l *recorder) take() []string {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := l.lines
	l.lines = nil
	return lines
}

// cell is a value that several goroutines use.
type cell[T any] struct {
	mu    sync.Mutex
	value T
}

func (c *cell[T]) get() T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.value
}

func (c *cell[T]) change(change func(*T)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.value)
}
