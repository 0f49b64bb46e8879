package contract

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// This file turns objects, events and log lines into short texts, so that a test
// can state what it expects in one string. See Expect.

// Logged collects the output of klog, once CaptureLog has been called. NewWorld
// empties it.
var Logged Record

// CaptureLog sends the output of klog to Logged. Call it from TestMain.
func CaptureLog() {
	logger := funcr.New(func(_, line string) { Logged.Add("%s", line) }, funcr.Options{})
	klog.SetLoggerWithOptions(logger, klog.ContextualLogger(true))

	// Keep only the handler that logs. The second one limits the rate of errors by
	// sleeping, and would compute its delay from a mix of real and virtual time.
	utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1]
}

// Show returns an object as "name=value", where the value is its label v, as in
// Object. For a DeletedFinalStateUnknown it returns "tombstone(key,name=value)".
func Show(obj any) string {
	if tombstone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		return fmt.Sprintf("tombstone(%s,%s)", tombstone.Key, Show(tombstone.Obj))
	}
	object := obj.(metav1.Object)
	return object.GetName() + "=" + object.GetLabels()["v"]
}

// ShowAll takes the results of a call such as a lister's List. It returns err if
// that is not nil, and otherwise a sorted []string with Show of each object.
func ShowAll[T any](objects []T, err error) any {
	if err != nil {
		return err
	}
	var texts []string
	for _, o := range objects {
		texts = append(texts, Show(o))
	}
	return Sorted(texts)
}

// Sorted returns a sorted copy of texts.
func Sorted(texts []string) []string { return slices.Sorted(slices.Values(texts)) }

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

// Expect checks that the values in got, printed with spaces between them, equal
// want. If they do not, the test fails but continues.
func Expect(t testing.TB, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Errorf("got %s; want %s", text, want)
	}
}
