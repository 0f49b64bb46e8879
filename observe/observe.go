// Package observe defines [Observer], the interface through which you add a
// dashboard, metrics or tracing to your controllers. Each implementation has
// its own package, so your program links only the ones that it uses:
//
//   - [github.com/gocampus/hark/observe/dash] serves a web page that shows what
//     each controller does, and why.
//   - [github.com/gocampus/hark/observe/metrics] exports Prometheus metrics.
//   - [github.com/gocampus/hark/observe/tracing] records OpenTelemetry spans.
package observe

import (
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
)

// Observer follows the work of controllers: it is a *dash.Dashboard, a
// *metrics.Collector or a *tracing.Observer. Pass it in
// [github.com/gocampus/hark.ManagerOptions.Observers], or to harkctrl.NewManager.
// One Observer can serve several controllers, and a nil one is ignored.
//
// Only Hark's packages can implement this interface. To run code of your own for
// each reconcile, wrap your Reconcile function.
type Observer interface{ wrapper }

// wrapper carries the hooks of an Observer, and keeps them out of the public
// API.
type wrapper = opaque.Wrapper[telemetry.Observer]
