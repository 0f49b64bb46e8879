package dash

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/internal/dashapi"
	"github.com/gocampus/hark/internal/redact"
	"github.com/gocampus/hark/key"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// noNamespace stands for the namespace of a cluster-scoped object in an ID.
const noNamespace = "-"

func (r *Recorder) id(k key.Key) string {
	namespace := k.Namespace
	if namespace == "" {
		namespace = noNamespace
	}
	return r.name + "/" + namespace + "/" + k.Name
}

// find returns the controller and the key that an ID names.
func (d *Dashboard) find(id string) (*Recorder, key.Key, error) {
	parts := strings.Split(id, "/") // a controller's name may have slashes
	n := len(parts)
	if n < 3 || parts[n-1] == "" || parts[n-2] == "" {
		return nil, key.Key{}, fmt.Errorf("%q is no key: want CONTROLLER/NAMESPACE/NAME, with %s for no namespace", id, noNamespace)
	}
	k := key.Key{Namespace: parts[n-2], Name: parts[n-1]}
	if k.Namespace == noNamespace {
		k.Namespace = ""
	}
	controllers, _ := d.all()
	for _, r := range controllers {
		if r.name == strings.Join(parts[:n-2], "/") {
			return r, k, nil
		}
	}
	return nil, k, fmt.Errorf("there is no controller %q", strings.Join(parts[:n-2], "/"))
}

// details returns the document of /api/keys/ID. The error says why there is no such key.
func (d *Dashboard) details(r *Recorder, k key.Key) (*dashapi.KeyDetails, error) {
	now := time.Now()
	_, ids := d.informerList(now)
	status := r.status(now, ids)
	v := r.view()
	details := &dashapi.KeyDetails{Time: now, WaitsFor: status.WaitsFor, Runs: []dashapi.Run{}}
	object, exists := r.controller.Object(k)
	i, known := v.places[k]
	var found entry
	switch {
	case known:
		found = v.keys[i]
	case exists, v.ended[k] != nil: // after its deletion
		found = v.idle(k)
	default:
		return nil, r.whyUnknown(k, &status)
	}
	if found.State == Queued {
		for _, other := range v.keys[:max(i, 0)] {
			if known && other.State == Queued {
				details.Ahead++
			}
		}
	}
	details.Key = r.complete(found)
	details.Loop = r.inLoop(k, status.Manager, now)
	for _, informer := range r.informers() {
		if informer.Synced && inTrouble(&informer) {
			details.Stale = append(details.Stale, dashapi.Stale{Informer: ids[identity(&informer)], Since: informer.Since})
		}
	}
	r.remembered(k, details)
	if exists {
		details.Object = d.show(v.kind, object)
	}
	return details, nil
}

// unknown is the error of a key that a controller does not have.
type unknown struct{ code, text string }

func (e *unknown) Error() string { return e.text }

// whyUnknown says why a controller does not have an object.
func (r *Recorder) whyUnknown(k key.Key, status *dashapi.Controller) error {
	informers := r.informers()
	switch {
	case len(informers) == 0 || !informers[0].Synced:
		return &unknown{"not-synced", status.Kind + " has not been listed yet"}
	case informers[0].Scope == "all namespaces" || informers[0].Scope == "cluster":
		return &unknown{"not-watched", fmt.Sprintf("there is no %s %s", status.ObjectKind, k)}
	}
	return &unknown{"not-watched", fmt.Sprintf("there is no %s %s among those that %s watches (%s)", status.ObjectKind, k, r.name, informers[0].Scope)}
}

// maxYAML limits the bytes of an object on its page.
const maxYAML = 64 << 10

// show writes an object without the values of Secrets.
func (d *Dashboard) show(kind kube.Kind, object *watch.Object) *dashapi.Object {
	var decoded unstructured.Unstructured
	err := kind.Decode(object, &decoded)
	if err != nil {
		return &dashapi.Object{YAML: "# " + err.Error() + "\n"}
	}
	decoded.SetManagedFields(nil)
	if redact.Applies(kind.GVK.Group, kind.GVK.Kind) {
		d.marker.Secret(decoded.Object)
	}
	text, err := yaml.Marshal(decoded.Object)
	if err != nil {
		text = []byte("# " + err.Error() + "\n")
	}
	if len(text) > maxYAML {
		text = fmt.Appendf(bytes.ToValidUTF8(text[:maxYAML], nil), "\n# … %d KiB / %d KiB: kubectl get -o yaml\n", maxYAML>>10, len(text)>>10)
	}
	return &dashapi.Object{ResourceVersion: object.ResourceVersion(), YAML: string(text)}
}

// remembered adds the remembered runs and dropped changes of a key.
func (r *Recorder) remembered(k key.Key, d *dashapi.KeyDetails) {
	r.lock()
	m := r.keys[k]
	if m == nil {
		r.mu.Unlock()
		return
	}
	runs, gap, dropped := slices.Clone(m.runs), m.gap, m.dropped
	r.mu.Unlock()
	if dropped.Count > 0 {
		d.Dropped = &dropped
	}
	for i, run := range slices.Backward(runs) {
		if i == 0 && gap > 0 {
			d.Runs = append(d.Runs, dashapi.Run{Gap: gap})
		}
		shown := r.show(run)
		shown.Key = ""
		d.Runs = append(d.Runs, shown)
	}
	d.Steps = r.steps(k, runs, d.State)
}

// steps returns when the newest change of a key reached each step.
func (r *Recorder) steps(k key.Key, runs []*run, state string) *dashapi.Steps {
	seconds := func(d time.Duration) *float64 { return new(max(0, d.Seconds())) }
	if waiting := r.waiting(k); len(waiting) > 0 && (state == Queued || state == Running) {
		c := waiting[len(waiting)-1]
		after := c.time.Sub(c.arrived())
		return &dashapi.Steps{Received: c.arrived(), Stored: new(0.0), Delivered: seconds(after), Queued: seconds(after)}
	}
	if len(runs) == 0 {
		return nil
	}
	first := runs[len(runs)-1]
	for i := len(runs) - 1; i > 0 && !first.changed(); i-- { // tries that follow a change belong to it
		first = runs[i-1]
	}
	queued := first.Started.Add(-first.Waited)
	received, delivered := queued, queued
	for _, c := range first.causes {
		if !c.time.IsZero() && c.arrived().Before(received) {
			received, delivered = c.arrived(), c.time
		}
	}
	return &dashapi.Steps{
		Received: received, Stored: new(0.0), Delivered: seconds(delivered.Sub(received)), Queued: seconds(queued.Sub(received)),
		Started: seconds(first.Started.Sub(received)), Ended: seconds(first.ended().Sub(received)),
	}
}

// arrived returns when the change was received.
func (c *change) arrived() time.Time { return c.time.Add(-c.late) }

// changed reports whether a change of an object has led to the run.
func (r *run) changed() bool {
	return slices.ContainsFunc(r.causes, func(c *change) bool { return c.kind != nil })
}

// waiting returns the changes that lead to the current or the next run.
func (r *Recorder) waiting(k key.Key) []*change {
	r.lock()
	defer r.mu.Unlock()
	if m := r.keys[k]; m != nil {
		return slices.Clone(m.causes)
	}
	return nil
}

// newest returns the causes of the current or next run or, if none is due, of the
// last one.
func (r *Recorder) newest(k *entry) []*change {
	r.lock()
	defer r.mu.Unlock()
	m := r.keys[k.name]
	switch {
	case m != nil && len(m.causes) > 0:
		return slices.Clone(m.causes)
	case k.State == Queued || k.State == Running:
		return r.otherCause(m, k.Since)
	case m != nil && len(m.runs) > 0:
		return m.runs[len(m.runs)-1].causes
	}
	return nil
}

// show converts a run for the documents.
func (r *Recorder) show(run *run) dashapi.Run {
	shown := dashapi.Run{
		Key: r.id(run.Item), Try: run.Tries, Started: run.Started, Ended: run.ended(),
		Waited: run.Waited.Seconds(), Duration: run.Duration.Seconds(), Outcome: run.Outcome.String(),
		Error: run.failure,
	}
	for _, c := range run.causes {
		shown.Causes = append(shown.Causes, r.showCause(c))
	}
	return shown
}

func (r *Recorder) showCause(c *change) dashapi.Cause {
	shown := dashapi.Cause{Type: c.why, Time: c.time, Merged: c.merged}
	shown.By, shown.Diff = r.differences(c)
	switch c.why {
	case "retry":
		shown.Backoff = c.pause.Seconds()
	case "after":
		shown.After = c.pause.Seconds()
	}
	if c.kind != nil {
		shown.Event, shown.Kind = strings.ToLower(string(c.event)), c.kind.GVK.Kind
		shown.Namespace, shown.Name = c.key.Namespace, c.key.Name
	}
	return shown
}

// maxError bounds the bytes of an error that are shown.
const maxError = 2000

func clip(text string) string {
	if len(text) > maxError {
		text = strings.ToValidUTF8(text[:maxError], "") + "…"
	}
	return text
}
