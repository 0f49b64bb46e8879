package simulation

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/metadata"

	"github.com/gocampus/hark/internal/testing/flaky"
)

// With combination.Writes, reconciles write through a client of their process.
// Its requests meet the faults of the link. At the server's end, storeWrite
// enters them into the history.

// The sorts of writes.
const (
	creation   = "create"
	update     = "update"
	mergePatch = "patch"
	apply      = "apply"
	deletion   = "delete"

	// The responses to these do not show the stored state.
	collectionDeletion = "delete a collection"
	metadataPatch      = "patch the metadata"
	scale              = "scale"
	eviction           = "eviction"
)

// patches are the sorts that leave the finalizers alone.
var patches = []string{mergePatch, metadataPatch, scale}

// writer has the clients by which a process writes.
type writer struct {
	objects  dynamic.Interface
	metadata metadata.Interface
}

// ownWrite is a write by a reconcile. The context of its request carries it to
// storeWrite.
type ownWrite struct {
	sort   string
	dryRun bool
	// from is the state that the reconcile has read. The write fails unless the server has that. It has no
	// serial for a creation.
	from state
	to   state // without its serial
	// stored is set by the transport. It is zero if the server has stored nothing.
	stored state
	// losesResponse makes the request fail although the server has stored the write.
	losesResponse bool
	// responseDelay lets the event of the write overtake its response.
	responseDelay time.Duration
}

// written is an object that a process has written. If the response lacked its
// state, onlyFor is the parent whose reconcile wrote it, and only the reads for
// that parent must show the write.
type written struct{ object, onlyFor id }

type ownWriteKey struct{}

// anySerial is a placeholder in the body of a request. sendWithSerial replaces
// it, because the serial is known only when the write is stored.
const anySerial = 987654321

// isManaged reports whether a reconcile has created the object.
func isManaged(s state) bool { return strings.HasPrefix(s.name, "managed-") }

// drawWrites creates a child for a parent without one, and may write one of the
// objects that a reconcile has read.
func (r *replica) drawWrites(call *reconcile, related []state) (writes []*ownWrite) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if call.script != nil {
		return call.script.writesOf(call, related)
	}

	parent := call.parent
	if r.Owns && !slices.ContainsFunc(related, isManaged) {
		r.children++
		child := state{
			id:     id{children, parent.namespace, fmt.Sprint("managed-", r.children)},
			target: parent.name, owner: parent.uid,
		}
		writes = append(writes, &ownWrite{
			sort: pick(r.random, creation, apply),
			from: state{id: child.id},
			to:   child,
		})
	}

	if !r.calm && r.random.oneIn(3) {
		writes = append(writes, r.drawWrite(pick(r.random, append(related, parent)...)))
	}

	for _, w := range writes {
		w.losesResponse = !r.calm && r.random.oneIn(8)
	}
	return writes
}

// write sends writes until one fails. It returns the newest state of the parent that it knows.
func (r *replica) write(ctx context.Context, parent state, writes []*ownWrite) (state, error) {
	for _, w := range writes {
		err := w.send(context.WithValue(ctx, ownWriteKey{}, w), r.controller.writer)

		// Later reads must show a stored write even if its response was lost.
		r.locked(func() {
			cannotBeAskedFor := err != nil && w.sort == collectionDeletion
			if w.stored.serial > 0 && !cannotBeAskedFor {
				k := written{object: w.stored.id}
				if err != nil || !slices.Contains([]string{creation, update, mergePatch, apply}, w.sort) {
					k.onlyFor = parent.id
				}
				r.written[k] = max(r.written[k], w.stored.serial)
			}
		})

		if err != nil {
			return parent, err
		}
		if w.stored.id == parent.id {
			parent = w.stored
		}
	}
	return parent, nil
}

// drawWrite draws a write of an object. A parent stays in the selection, and
// keeps its finalizer. The caller holds mu.
func (r *replica) drawWrite(object state) *ownWrite {
	w := &ownWrite{sort: pick(r.random, patches...), dryRun: r.random.oneIn(8), from: object, to: object}
	flip(&w.to)
	if object.kind == parents {
		return w
	}

	w.sort = pick(r.random, w.sort, w.sort, update, apply, deletion, collectionDeletion, eviction)
	w.to.deleted = slices.Contains([]string{deletion, collectionDeletion, eviction}, w.sort)
	if !isManaged(object) && w.sort != scale {
		w.to.excluded = r.random.oneIn(4)
	}
	return w
}

func (w *ownWrite) send(ctx context.Context, clients writer) error {
	to := w.to
	to.serial = anySerial
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(to.object())
	if err != nil {
		return err
	}

	object := &unstructured.Unstructured{Object: fields}
	object.SetAPIVersion("v1")
	object.SetKind(map[string]string{
		parents:  "ConfigMap",
		children: "ServiceAccount",
		inputs:   "Secret",
	}[to.kind])

	var dryRun []string
	if w.dryRun {
		dryRun = []string{metav1.DryRunAll}
	}

	resource := schema.GroupVersionResource{Version: "v1", Resource: to.kind}
	api := clients.objects.Resource(resource).Namespace(to.namespace)
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{"serial":"%d","value":"%t","excluded":"%t"}}}`,
		anySerial, to.value, to.excluded)
	patchOptions := metav1.PatchOptions{DryRun: dryRun}

	switch w.sort {
	case creation:
		_, err = api.Create(ctx, object, metav1.CreateOptions{DryRun: dryRun})
	case update:
		_, err = api.Update(ctx, object, metav1.UpdateOptions{DryRun: dryRun})
	case apply:
		_, err = api.Apply(ctx, to.name, object,
			metav1.ApplyOptions{DryRun: dryRun, FieldManager: "simulation", Force: true})
	case mergePatch:
		_, err = api.Patch(ctx, to.name, types.MergePatchType, patch, patchOptions)
	case metadataPatch:
		_, err = clients.metadata.Resource(resource).Namespace(to.namespace).
			Patch(ctx, to.name, types.MergePatchType, patch, patchOptions)
	case scale:
		_, err = api.Patch(ctx, to.name, types.MergePatchType, patch, patchOptions, scale)
	case eviction:
		object.SetAPIVersion("policy/v1")
		object.SetKind("Eviction")
		_, err = api.Create(ctx, object, metav1.CreateOptions{DryRun: dryRun}, eviction)
	case deletion:
		err = api.Delete(ctx, to.name, metav1.DeleteOptions{DryRun: dryRun})
	case collectionDeletion:
		err = api.DeleteCollection(ctx, metav1.DeleteOptions{DryRun: dryRun},
			metav1.ListOptions{LabelSelector: fmt.Sprint("serial=", w.from.serial)})
	}
	return err
}

// storeWrite stores the writes of reconciles and records them in one step. Other requests only pass it.
func (r *replica) storeWrite(next http.RoundTripper, request *http.Request) (*http.Response, error) {
	w, _ := request.Context().Value(ownWriteKey{}).(*ownWrite)
	if w == nil || request.Method == http.MethodGet {
		return next.RoundTrip(request)
	}

	// This is deferred first, so that it sleeps after the lock is released.
	defer time.Sleep(w.responseDelay)
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.dead || request.Context().Err() != nil {
		return nil, errCutOff
	}
	if r.newest(w.from.id) != w.from {
		return flaky.Refuse(request, http.StatusConflict, "Conflict"), nil
	}
	if w.from.serial == 0 {
		r.checkFirstChild(w.to)
	}

	response, err := r.sendWithSerial(next, request, w.sort)
	if err != nil || response.StatusCode >= http.StatusMultipleChoices {
		r.t.Errorf("%s %v: %v, %v", w.sort, w.to, response, err)
		return nil, errCutOff
	}

	if !w.dryRun {
		r.record(w)
	}
	if w.losesResponse {
		return nil, errCutOff
	}
	return response, nil
}

// sendWithSerial sends a request with the next serial, and reads the whole
// response. The simulated kinds have no subresources, so it sends a scale as a
// patch of the object, and an eviction as a deletion. The caller holds mu.
func (r *replica) sendWithSerial(
	next http.RoundTripper, request *http.Request, sort string,
) (*http.Response, error) {
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return nil, err
	}

	body = bytes.ReplaceAll(body, []byte(strconv.Itoa(anySerial)), []byte(strconv.Itoa(r.serial+1)))
	request = request.Clone(context.Background())
	request.Body = io.NopCloser(bytes.NewReader(body))
	request.ContentLength = int64(len(body))

	if sort == scale || sort == eviction {
		request.URL.Path = path.Dir(request.URL.Path)
	}
	if sort == eviction {
		request.Method = http.MethodDelete
		request.Body = http.NoBody
		request.ContentLength = 0
	}

	response, err := next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err = io.ReadAll(response.Body)
	if sort == eviction {
		body = []byte(`{"kind":"Status","apiVersion":"v1","status":"Success","code":201}`)
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, err
}

// record enters a write that the server has stored into the history. The caller holds mu.
func (r *replica) record(w *ownWrite) {
	stored := w.to
	if w.from.serial == 0 {
		object := stored.object()
		if err := r.server.Get(context.Background(), object); err != nil {
			r.t.Error(err)
		}
		stored.uid = object.GetUID()
		r.finalizerHistories[stored.uid] = &finalizerHistory{}
	}

	r.recordWrite(r.name+": "+w.sort, stored)
	w.stored = r.newest(stored.id)
}

// checkFirstChild checks the creation of a child. Not even a lost response
// excuses a second one, unless the cache may be stale.
func (h *history) checkFirstChild(child state) {
	others := h.current(func(s state) bool { return isManaged(s) && s.owner == child.owner })
	if others != nil && !h.mayIgnoreWrites() {
		h.violations.add("child created twice", "%v at %v, beside %v", child.id, h.now(), others)
	}
}

// mayIgnoreWrites reports whether a read may lack a write of its process.
func (h *history) mayIgnoreWrites() bool {
	return h.AllowStale && h.mayBeStale() || h.script != nil && h.script.hasWarned
}

// confirmedWrites returns the serials of the stored writes of the process, by object.
func (r *replica) confirmedWrites() map[written]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.written)
}

// checkOwnWrites checks that what a reconcile has read is not older than the
// writes that its process had made before. kinds are those that it has read.
// The caller holds mu.
func (h *history) checkOwnWrites(parent state, read []state, floors map[written]int, kinds ...string) {
	for w, floor := range floors {
		i := w.object
		if w.onlyFor != (id{}) && w.onlyFor != parent.id {
			continue
		}
		if !slices.Contains(kinds, i.kind) || i.kind == parents && i != parent.id {
			continue
		}

		serial := h.firstAbsence(parent, i, floor)
		if at := slices.IndexFunc(read, func(s state) bool { return s.id == i }); at >= 0 {
			serial = read[at].serial
		}
		if serial < floor && !h.mayIgnoreWrites() {
			h.violations.add("own write not read",
				"the reconcile of %v has read %v at %v, after the write of %v#%d",
				parent, read, h.now(), i, floor)
		}
	}
}
