package metrics

import (
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/telemetry"
)

// This file produces the series of informers and their handlers.

// mergeInformer adds an informer to byName. If several share a name, the last one
// is reported, but with the worst failures of any of them.
func mergeInformer(byName map[string]informer.Status, i telemetry.Informer) {
	name := sanitizeLabel(i.Name)
	if i.IsMissingOptional() {
		// Requests for an optional kind fail until its CRD is installed, which is
		// no reason for an alert.
		i.Reflector.Failures = 0
	}
	i.Reflector.Failures = max(i.Reflector.Failures, byName[name].Reflector.Failures)
	i.Reflector.Stale = i.Reflector.Stale || byName[name].Reflector.Stale
	byName[name] = i.Status
}

// collectInformer reports the series of an informer and its handlers.
func collectInformer(out sink, name string, status informer.Status) {
	out.send(objects, float64(status.Objects), name)
	out.send(events, float64(status.Reflector.Counts.Events), name)
	out.send(relists, float64(status.Reflector.Counts.Relists), name)
	out.send(watchFailures, float64(status.Reflector.Failures), name)
	out.send(stale, boolToFloat(status.Reflector.Stale), name)
	if at := status.Reflector.LastEvent; !at.IsZero() {
		out.send(lastEvent, unixSeconds(at), name)
	}

	// Handlers with the same name share a series.
	byHandler := map[string]int{}
	for _, h := range status.Handlers {
		byHandler[sanitizeLabel(h.Name)] += h.Pending
	}
	for handler, n := range byHandler {
		out.send(pendingEvents, float64(n), name, handler)
	}
}
