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

// Logged has the output of klog since the last NewWorld. See CaptureLog.
var Logged Record

// CaptureLog sends the output of klog to Logged. Call it from TestMain.
func CaptureLog() {
	logger := funcr.New(func(_, line string) { Logged.Add("%s", line) }, funcr.Options{})
	klog.SetLoggerWithOptions(logger, klog.ContextualLogger(true))

	// Keep only the handler that logs. The second one limits the rate of errors by
	// sleeping, and would compute its delay from a mix of real and virtual time.
	utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1]
}

// Show returns "name=value", where the value is the label v. For a
// DeletedFinalStateUnknown it returns "tombstone(key,name=value)".
func Show(obj any) string {
	if tombstone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		return fmt.Sprintf("tombstone(%s,%s)", tombstone.Key, Show(tombstone.Obj))
	}
	return obj.(metav1.Object).GetName() + "=" + obj.(metav1.Object).GetLabels()["v"]
}

// ShowAll returns the sorted result of a read, or its error.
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

// Record is a list for concurrent use, and an event handler.
type Record struct {
	Pause time.Duration // before each entry

	mu      sync.Mutex
	entries []string
}

// Add appends a formatted entry.
func (r *Record) Add(format string, args ...any) {
	time.Sleep(r.Pause)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = append(r.entries, fmt.Sprintf(format, args...))
}

// Take returns the new entries, once all goroutines are blocked.
func (r *Record) Take() []string {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	entries := r.entries
	r.entries = nil
	return entries
}

// TakeCount returns how often the new entries have a text.
func (r *Record) TakeCount(text string) int { return strings.Count(fmt.Sprint(r.Take()), text) }

// OnUpdate records "name=old>name=new".
func (r *Record) OnUpdate(old, obj any) { r.Add("%s>%s", Show(old), Show(obj)) }

// OnDelete records "delete:name=value".
func (r *Record) OnDelete(obj any) { r.Add("delete:%s", Show(obj)) }

// OnAdd records "add:name=value" or "initial:name=value".
func (r *Record) OnAdd(obj any, isInInitialList bool) {
	if isInInitialList {
		r.Add("initial:%s", Show(obj))
	} else {
		r.Add("add:%s", Show(obj))
	}
}

// Expect checks that the values in got, printed with blanks between them, equal
// want.
func Expect(t testing.TB, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Errorf("got %s; want %s", text, want)
	}
}
