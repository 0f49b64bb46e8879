package programs

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/harktest"
)

// eventJitter is the most by which an attempt postpones an event.
const eventJitter = 700 * time.Millisecond

// playEvent waits for the time of an event, and plays it to its end.
func (w *world) playEvent(ctx context.Context, e event) {
	at := e.at
	if at > 0 || e.what != throttleLists {
		at += w.jitter(e.at, eventJitter) + time.Millisecond
	}
	if e.what == failover || e.what == crash {
		if !pause(ctx, at-standbyLead) {
			return
		}
		w.launch(ctx)
		at = standbyLead
	}
	if !pause(ctx, at) {
		return
	}

	w.tracef("EVENT %s", e)
	undo := w.begin(ctx, e)
	w.observer.noteChange()

	if undo != nil && e.lasts > 0 && pause(ctx, e.lasts) {
		w.tracef("END OF %s", e)
		undo()
		w.observer.noteChange()
	}
}

// begin makes an event happen, and returns what ends it, or nil.
func (w *world) begin(ctx context.Context, e event) (undo func()) {
	task := newTask(e.task)
	value := fmt.Sprint("v", e.at.Milliseconds())
	changeTask := func(edit func()) { w.changeAsOther(tasks, task, edit) }

	switch e.what {
	case createTask:
		w.noteOtherWrite(tasks, task, w.server.Create(w.t.Context(), task))
	case editTask:
		changeTask(func() { task.Spec.Value = value })
	case editTwice:
		changeTask(func() { task.Spec.Value = value })
		w.observer.noteChange()
		if pause(ctx, e.period) {
			changeTask(func() { task.Spec.Value = value + "-again" })
		}
	case breakTask:
		changeTask(func() { task.Spec.Broken = true })
		return func() { changeTask(func() { task.Spec.Broken = false }) }
	case deleteTask:
		w.noteOtherWrite(tasks, task, w.server.Delete(w.t.Context(), task))
	case unselectTask:
		if w.has(selectsTasks) {
			changeTask(func() { delete(task.Labels, tierLabel) })
			return func() { changeTask(func() { task.Labels[tierLabel] = "a" }) }
		}
	case editChild, deleteChild, moveChild, orphanChild:
		for _, r := range []resource{configMaps, pods, secrets} {
			w.disturbChildren(e, r)
		}
	case rotateSecret:
		secret := &corev1.Secret{ObjectMeta: labelled(sharedName, sharedName)}
		w.changeAsOther(secrets, secret, func() { secret.Data[valueKey] = []byte(value) })
	case changeCloud:
		w.cloud.advance()
	case otherWriter:
		w.annotateAll(ctx, e)

	case silentWatch:
		return w.delayWatch(e.resource, time.Hour)
	case failWrite:
		w.network.failNextWrite(e.resource)
	case throttleLists:
		w.network.throttles.Add(1)
		return func() { w.network.throttles.Add(-1) }
	case expireWatches:
		// Without a new version, a watch that has seen the last one could resume.
		w.server.CloseWatches()
		utilruntime.Must(w.server.Create(w.t.Context(), &corev1.Namespace{GenerateName: "marker-"}))
		w.server.Compact()
	case revokeTenant:
		w.server.Inject(harktest.Fault{Namespace: tenantNamespace, Code: http.StatusForbidden})
		w.server.CloseWatches()
	case restart, failover, crash:
		w.replaceLeader(ctx, e.what)
	}
	return nil
}

func (w *world) disturbChildren(e event, r resource) {
	children := slices.DeleteFunc(w.objectsOf(r), func(child client.Object) bool {
		return child.GetLabels()[ownerLabel] != e.task
	})

	for i, child := range children {
		configMap, isConfigMap := child.(*corev1.ConfigMap)
		part := child.GetLabels()[partLabel]
		switch {
		case e.what == deleteChild && i == 0:
			w.noteOtherWrite(r, child, w.server.Delete(w.t.Context(), child))
		case e.what == editChild && isConfigMap:
			w.changeAsOther(r, child, func() { configMap.Data[valueKey] = "edited" })
		case e.what == editChild && part == passwordPart:
			w.rotatePassword(child.(*corev1.Secret), fmt.Sprint("rotated at ", e.at))
		case e.what == orphanChild && part != "" && w.has(adopts):
			w.changeAsOther(r, child, func() { child.SetOwnerReferences(nil) })
		case e.what == moveChild:
			otherTier := map[string]string{"a": "b", "b": "a"}
			w.changeAsOther(r, child, func() {
				child.GetLabels()[tierLabel] = otherTier[child.GetLabels()[tierLabel]]
			})
		}
	}
}

func (w *world) annotateAll(ctx context.Context, e event) {
	for range e.lasts / e.period {
		for _, object := range w.objectsOf(e.resource) {
			w.changeAsOther(e.resource, object, func() {
				annotate(object, "other", fmt.Sprint(time.Now().UnixNano()))
			})
		}
		if !pause(ctx, e.period) {
			return
		}
	}
}

func (w *world) objectsOf(r resource) []client.Object {
	switch r {
	case tasks:
		return asObjects(listAll[*Task](w.server))
	case configMaps:
		return asObjects(listAll[*corev1.ConfigMap](w.server))
	case pods:
		return asObjects(listAll[*corev1.Pod](w.server))
	}
	return asObjects(listAll[*corev1.Secret](w.server))
}

func asObjects[T client.Object](typed []T) (objects []client.Object) {
	for _, object := range typed {
		objects = append(objects, object)
	}
	return objects
}

func (w *world) changeAsOther(r resource, object client.Object, edit func()) {
	w.noteOtherWrite(r, object, w.server.Change(w.t.Context(), object, edit))
}

// noteOtherWrite takes the result of a write that is not the program's. The object may
// be gone, because events do not know of each other.
func (w *world) noteOtherWrite(r resource, object client.Object, err error) {
	if client.IgnoreNotFound(err) != nil {
		w.t.Errorf("write %s/%s: %v", r, object.GetName(), err)
	}
	w.network.noteOtherWriter(r, object.GetName())
}

// delayWatch makes the events of a kind late, until lift is called.
func (w *world) delayWatch(r resource, lag time.Duration) (lift func()) {
	return w.server.Inject(harktest.Fault{Verb: "watch", Resource: string(r), EventDelay: lag})
}
