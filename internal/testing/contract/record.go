package contract

import (
	"fmt"
	"strings"
	"sync"
	"testing/synctest"
	"time"
)

// Record is a list of texts that is safe for concurrent use. It is also a
// cache.ResourceEventHandler that adds an entry for each event. The zero value
// is an empty list.
type Record struct {
	// Pause is how long Add sleeps before it appends an entry, in order to
	// simulate a slow handler. Set it before the first Add.
	Pause time.Duration

	mu      sync.Mutex
	entries []string // added since the last Take
}

// Add appends a formatted entry.
func (r *Record) Add(format string, args ...any) {
	time.Sleep(r.Pause)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = append(r.entries, fmt.Sprintf(format, args...))
}

// Take removes and returns all entries. It first waits until the other
// goroutines of the testing/synctest bubble are blocked, so that it misses no
// event that is being delivered.
func (r *Record) Take() []string {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	entries := r.entries
	r.entries = nil
	return entries
}

// TakeCount calls Take, and returns how often text occurs in the entries.
func (r *Record) TakeCount(text string) int { return strings.Count(fmt.Sprint(r.Take()), text) }

// OnUpdate records "name=old>name=new".
func (r *Record) OnUpdate(old, obj any) { r.Add("%s>%s", Show(old), Show(obj)) }

// OnDelete records "delete:name=value".
func (r *Record) OnDelete(obj any) { r.Add("delete:%s", Show(obj)) }

// OnAdd records "initial:name=value" for an object of the initial list, and
// "add:name=value" for any other.
func (r *Record) OnAdd(obj any, isInInitialList bool) {
	if isInInitialList {
		r.Add("initial:%s", Show(obj))
	} else {
		r.Add("add:%s", Show(obj))
	}
}
