package contract

import (
	"sync/atomic"

	"github.com/go-logr/logr/funcr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"
)

// newestLog is the Logged of the newest World, or nil. klog has only one logger for
// the process, which cannot safely be replaced while goroutines use it.
var newestLog atomic.Pointer[Record]

// CaptureLog sends the output of klog to World.Logged. Call it from TestMain.
func CaptureLog() {
	logger := funcr.New(func(_, line string) {
		if log := newestLog.Load(); log != nil {
			log.Add("%s", line)
		}
	}, funcr.Options{})
	klog.SetLoggerWithOptions(logger, klog.ContextualLogger(true))

	// Keep only the handler that logs. The second one limits the rate of errors by
	// sleeping, and would compute its delay from a mix of real and virtual time.
	utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1]
}
