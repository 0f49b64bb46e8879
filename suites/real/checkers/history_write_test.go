//go:build unix

package checkers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
)

const (
	nodeName  = "node"
	finalizer = "example.com/checker"
)

// write is an operation that has returned.
type write struct {
	operation  string
	id         objectID
	token      string
	start, end time.Time
	isOwn      bool
	isLost     bool     // the server has answered, but the client has got an error
	effects    []effect // none if the server has refused the write
}

// effect is what a successful write has done to one object.
type effect struct {
	id objectID
	// isIn is false for the states before the effect, and true for the first state
	// that has it.
	isIn func(*state) bool
}

// operation is one way to write.
type operation struct {
	name   string
	weight int      // how often it is chosen
	only   []string // the resources that have it; nil means all
	send   func(*request, context.Context) error
	// effects interprets the response of the server.
	effects func(*request, document) []effect
}

var operations = []operation{
	{"create", 4, nil, (*request).create, storedObject},
	{"create with a finalizer", 1, nil, (*request).createWithFinalizer, storedObject},
	{"apply", 1, nil, (*request).apply, storedObject},
	{"update", 1, nil, (*request).update, storedObject},
	{"update by a typed client", 1, []string{"configmaps"}, (*request).updateTyped, storedObject},
	{"patch", 2, nil, (*request).patchLabels, storedObject},
	{"patch by a metadata client", 1, nil, (*request).patchMetadata, storedObject},
	{"status", 1, []string{"pods", "widgets"}, (*request).patchStatus, storedObject},
	{"scale", 2, []string{"widgets"}, (*request).scale, storedObject},
	{"bind", 2, []string{"pods"}, (*request).bind, boundPod},
	{"add a finalizer", 1, nil, (*request).addFinalizer, storedObject},
	{"remove the finalizers", 2, nil, (*request).removeFinalizers, storedObject},
	{"delete", 2, nil, (*request).delete, deletedObject},
	{"delete without a grace period", 1, []string{"pods"}, (*request).deleteNow, deletedObject},
	{"delete by a typed client", 1, []string{"configmaps"}, (*request).deleteTyped, deletedObject},
	{"evict", 2, []string{"pods"}, (*request).evict, evictedPod},
	{"delete a collection", 1, nil, (*request).deleteCollection, deletedItems},
	{"dry run of create", 1, nil, (*request).createDryRun, noEffect},
	{"dry run of delete", 1, nil, (*request).deleteDryRun, noEffect},
}

func randomOperation(r *random, target resource) operation {
	var choices []operation
	for _, o := range operations {
		if o.only == nil || slices.Contains(o.only, target.Resource) {
			choices = append(choices, slices.Repeat([]operation{o}, o.weight)...)
		}
	}
	return pick(r, choices...)
}

// request has the arguments of an operation.
type request struct {
	by       *api
	resource resource
	key      hark.Key
	// accept is the content type of the response, unless the operation uses a
	// client that has its own.
	accept     string
	token      string // no other request has it
	isSelected bool
	replicas   int
	uid        types.UID // set by the operations whose response does not name the object
}

func (h *historyChecker) randomRequest(r *random, by *api) *request {
	q := &request{
		by:         by,
		resource:   pick(r, historyResources...),
		key:        h.randomKey(r),
		accept:     pick(r, runtime.ContentTypeJSON, runtime.ContentTypeProtobuf),
		token:      strconv.FormatInt(h.lastToken.Add(1), 10),
		isSelected: r.chance(67),
		replicas:   r.intN(3),
	}
	if q.resource == widgets {
		q.resource = pick(r, widgets, widgets, widgetsV2)
		q.accept = runtime.ContentTypeJSON
	}
	return q
}

// send runs an operation. It takes the effects from the server's response, even
// if the network then loses that response.
func (q *request) send(ctx context.Context, o operation) write {
	w := write{operation: o.name, id: q.id(), token: q.token, start: time.Now()}
	var response []byte
	err := o.send(q, context.WithValue(ctx, responseKey{}, &response))
	w.end = time.Now()

	w.isLost = errors.Is(err, errResponseLost)
	if response != nil && (err == nil || w.isLost) {
		w.effects = o.effects(q, decodeResponse(response))
	}
	return w
}

func (q *request) id() objectID { return objectID{q.resource.Resource, q.key} }

func (q *request) labels() tree {
	return tree{"token": q.token, "selected": strconv.FormatBool(q.isSelected)}
}

func (q *request) newObject() *unstructured.Unstructured {
	fields := withLabels(q.labels())
	switch q.resource {
	case configMaps:
		fields["data"] = tree{"token": q.token}
	case pods:
		fields["spec"] = tree{"containers": []any{tree{"name": "app", "image": "app"}}}
	default:
		fields["spec"] = tree{"replicas": 1}
	}
	return q.resource.newObject(q.key.Name, fields)
}

// collection begins a request for the resource in the namespace of the key.
func (q *request) collection(method string) *rest.Request {
	prefix := path.Join("/apis", q.resource.Group, q.resource.Version)
	if q.resource.Group == "" {
		prefix = "/api/v1"
	}

	return q.by.typed.CoreV1().RESTClient().Verb(method).AbsPath(prefix).
		Namespace(q.key.Namespace).Resource(q.resource.Resource).
		SetHeader("Accept", q.accept).SetHeader("Content-Type", runtime.ContentTypeJSON)
}

// object begins a request for the key.
func (q *request) object(method string) *rest.Request { return q.collection(method).Name(q.key.Name) }

func (q *request) get(ctx context.Context) (*unstructured.Unstructured, error) {
	return q.by.objects(q.resource, q.key.Namespace).Get(ctx, q.key.Name, metav1.GetOptions{})
}

func (q *request) lookUpUID(ctx context.Context) error {
	object, err := q.get(ctx)
	if err == nil {
		q.uid = object.GetUID()
	}
	return err
}

func (q *request) mergePatch(ctx context.Context, patch tree, subresource ...string) error {
	return q.object(http.MethodPatch).SubResource(subresource...).
		SetHeader("Content-Type", string(types.MergePatchType)).
		Body(toJSON(patch)).Do(ctx).Error()
}

func (q *request) create(ctx context.Context) error {
	return q.collection(http.MethodPost).Body(toJSON(q.newObject())).Do(ctx).Error()
}

func (q *request) createWithFinalizer(ctx context.Context) error {
	object := q.newObject()
	object.SetFinalizers([]string{finalizer})
	return q.collection(http.MethodPost).Body(toJSON(object)).Do(ctx).Error()
}

func (q *request) createDryRun(ctx context.Context) error {
	return q.collection(http.MethodPost).Param("dryRun", metav1.DryRunAll).
		Body(toJSON(q.newObject())).Do(ctx).Error()
}

func (q *request) apply(ctx context.Context) error {
	return q.object(http.MethodPatch).SetHeader("Content-Type", string(types.ApplyPatchType)).
		Param("fieldManager", "checker").Param("force", "true").
		Body(toJSON(q.newObject())).Do(ctx).Error()
}

func (q *request) update(ctx context.Context) error {
	object, err := q.get(ctx)
	if err != nil {
		return err
	}

	object.SetLabels(q.newObject().GetLabels())
	return q.object(http.MethodPut).Body(toJSON(object)).Do(ctx).Error()
}

func (q *request) updateTyped(ctx context.Context) error {
	client := q.by.typed.CoreV1().ConfigMaps(q.key.Namespace)
	object, err := client.Get(ctx, q.key.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}

	object.Labels = q.newObject().GetLabels()
	object.Data = map[string]string{"token": q.token}
	_, err = client.Update(ctx, object, metav1.UpdateOptions{})
	return err
}

func (q *request) patchLabels(ctx context.Context) error {
	return q.mergePatch(ctx, withLabels(q.labels()))
}

func (q *request) patchMetadata(ctx context.Context) error {
	client := q.by.metadata.Resource(q.resource.GroupVersionResource).Namespace(q.key.Namespace)
	_, err := client.Patch(ctx, q.key.Name, types.MergePatchType,
		toJSON(withLabels(q.labels())), metav1.PatchOptions{})
	return err
}

func (q *request) patchStatus(ctx context.Context) error {
	return q.mergePatch(ctx, tree{"status": tree{"message": q.token}}, "status")
}

func (q *request) scale(ctx context.Context) error {
	return q.mergePatch(ctx, tree{"spec": tree{"replicas": q.replicas}}, "scale")
}

func (q *request) addFinalizer(ctx context.Context) error {
	return q.mergePatch(ctx, tree{"metadata": tree{"finalizers": []string{finalizer}}})
}

func (q *request) removeFinalizers(ctx context.Context) error {
	return q.mergePatch(ctx, tree{"metadata": tree{"finalizers": nil}})
}

func (q *request) bind(ctx context.Context) error {
	if err := q.lookUpUID(ctx); err != nil {
		return err
	}

	binding := &corev1.Binding{
		Name: q.key.Name, UID: q.uid,
		Target: corev1.ObjectReference{Name: nodeName},
	}
	return q.by.typed.CoreV1().Pods(q.key.Namespace).Bind(ctx, binding, metav1.CreateOptions{})
}

func (q *request) evict(ctx context.Context) error {
	if err := q.lookUpUID(ctx); err != nil {
		return err
	}

	return q.by.typed.CoreV1().Pods(q.key.Namespace).EvictV1(ctx, &policyv1.Eviction{
		Namespace: q.key.Namespace, Name: q.key.Name,
		DeleteOptions: metav1.NewPreconditionDeleteOptions(string(q.uid)),
	})
}

func (q *request) delete(ctx context.Context) error {
	return q.object(http.MethodDelete).Do(ctx).Error()
}

func (q *request) deleteNow(ctx context.Context) error {
	return q.object(http.MethodDelete).Body(toJSON(metav1.NewDeleteOptions(0))).Do(ctx).Error()
}

func (q *request) deleteDryRun(ctx context.Context) error {
	return q.object(http.MethodDelete).
		Body(toJSON(metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}})).
		Do(ctx).Error()
}

func (q *request) deleteTyped(ctx context.Context) error {
	return q.by.typed.CoreV1().ConfigMaps(q.key.Namespace).
		Delete(ctx, q.key.Name, metav1.DeleteOptions{})
}

func (q *request) deleteCollection(ctx context.Context) error {
	return q.collection(http.MethodDelete).
		Param("labelSelector", "selected="+strconv.FormatBool(q.isSelected)).
		Do(ctx).Error()
}

func storedObject(q *request, response document) []effect {
	stored := response.state()
	if stored.phase == released {
		return []effect{reachedPhase(q.id(), stored.uid, gone)}
	}
	return []effect{{q.id(), func(s *state) bool { return s.version == stored.version }}}
}

// deletedObject returns the effect of a deletion, whose response is either the
// object or a Status.
func deletedObject(q *request, response document) []effect {
	uid := cmp.Or(response.Metadata.UID, response.Details.UID)
	if response.state().phase == terminating {
		return []effect{reachedPhase(q.id(), uid, terminating)}
	}
	return []effect{reachedPhase(q.id(), uid, gone)}
}

// deletedItems returns the effects of deleting a collection. The response lists
// the objects as they were before, so it does not tell whether they are gone.
func deletedItems(q *request, response document) []effect {
	var effects []effect
	for _, item := range response.Items {
		id := objectID{q.resource.Resource, keyOf(&item.Metadata)}
		effects = append(effects, reachedPhase(id, item.Metadata.UID, terminating))
	}
	return effects
}

func evictedPod(q *request, _ document) []effect {
	return []effect{reachedPhase(q.id(), q.uid, terminating)}
}

func boundPod(q *request, _ document) []effect {
	return []effect{{q.id(), func(s *state) bool { return s.uid == q.uid && s.isBound }}}
}

func noEffect(*request, document) []effect { return nil }

// reachedPhase is the effect that the deletion of an object has come at least
// to a phase.
func reachedPhase(id objectID, uid types.UID, p phase) effect {
	return effect{id, func(s *state) bool { return s.uid == uid && s.phase >= p }}
}

// responseKey is the key of a *[]byte in the context of a write, which gets the
// body of a successful response.
type responseKey struct{}

// recordResponses copies the response to a successful write: see responseKey.
// It must be nearer to the server than the network is, so that it also gets the
// responses that the network loses.
func recordResponses(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	response, err := next.RoundTrip(r)
	if err != nil {
		return nil, err
	}

	record, isWanted := r.Context().Value(responseKey{}).(*[]byte)
	isSuccessfulWrite := r.Method != http.MethodGet && response.StatusCode < http.StatusMultipleChoices
	if !isWanted || !isSuccessfulWrite {
		return response, nil
	}

	body, err := io.ReadAll(response.Body)
	response.Body.Close()
	if err != nil {
		return nil, err
	}
	*record = body
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

var protobufDecoder = newProtobufDecoder()

func newProtobufDecoder() runtime.Decoder {
	scheme := runtime.NewScheme()
	utilruntime.Must(corev1.AddToScheme(scheme))
	utilruntime.Must(metav1.AddMetaToScheme(scheme))
	return serializer.NewCodecFactory(scheme).UniversalDeserializer()
}

// decodeResponse takes JSON or protobuf. It panics for anything else.
func decodeResponse(body []byte) document {
	if strings.HasPrefix(string(body), "{") {
		return documentOf(json.RawMessage(body))
	}

	object, err := runtime.Decode(protobufDecoder, body)
	if err != nil {
		panic(err)
	}
	return documentOf(object)
}
