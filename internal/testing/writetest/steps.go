package writetest

import (
	"cmp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"
)

// step is one write, or a few, after which Run compares all informers with the
// server. Each step builds on the objects that the earlier ones left behind.
type step struct {
	name  string
	needs need
	write func() error
}

// need is the most that an informer may use in order to show a write.
type need uint8

const (
	response need = iota // only the response to the write
	event                // also the events of its watch
	request              // also a list request
)

// The resources that the steps write. Gadgets are custom resources.
var (
	configMaps  = corev1.SchemeGroupVersion.WithResource("configmaps")
	pods        = corev1.SchemeGroupVersion.WithResource("pods")
	namespaces  = corev1.SchemeGroupVersion.WithResource("namespaces")
	deployments = appsv1.SchemeGroupVersion.WithResource("deployments")
	gadgets     = schema.GroupVersionResource{
		Group: "writes.example.com", Version: "v1", Resource: "gadgets",
	}
)

// definition is the CRD of gadgets. It serves two versions, so that a step can
// write in one that the informers do not watch.
const definition = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.writes.example.com}
spec:
  group: writes.example.com
  scope: Namespaced
  names: {plural: gadgets, kind: Gadget}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: &any {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
  - {name: v2, served: true, storage: false, schema: *any}
`

func (p *process) parse(document string) *unstructured.Unstructured {
	var object unstructured.Unstructured
	p.must(yaml.Unmarshal([]byte(document), &object))
	return &object
}

// createDefinition creates the CRD unless it exists, and waits for up to a
// minute until the server serves gadgets.
func (p *process) createDefinition() {
	definitions := p.foreign.Resource(schema.GroupVersionResource{
		Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions",
	})
	_, err := definitions.Create(p.ctx, p.parse(definition), metav1.CreateOptions{})
	if !apierrors.IsAlreadyExists(err) {
		p.must(err)
	}

	for range 600 {
		if _, err := p.foreign.Resource(gadgets).List(p.ctx, metav1.ListOptions{}); err == nil {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	p.t.Fatal("the server does not serve gadgets")
}

func errorOf[T any](_ T, err error) error { return err }

// red returns metadata with the label that some of the informers select.
func red(name string, finalizers ...string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name:       name,
		Labels:     map[string]string{"color": "red"},
		Finalizers: finalizers,
	}
}

var (
	dryRun           = []string{metav1.DryRunAll}
	paintBlue        = []byte(`{"metadata":{"labels":{"color":"blue"}}}`)
	paintRed         = []byte(`{"metadata":{"labels":{"color":"red"}}}`)
	replaceValue     = []byte(`[{"op":"replace","path":"/data/v","value":"2"}]`)
	removeFinalizers = []byte(`{"metadata":{"finalizers":null}}`)
)

// steps returns all steps in their order.
func (p *process) steps(o Options) []step {
	api := p.typed.CoreV1().Namespaces()
	first := step{"create a namespace", request, func() error {
		namespace := &corev1.Namespace{ObjectMeta: red(p.namespace)}
		return errorOf(api.Create(p.ctx, namespace, metav1.CreateOptions{}))
	}}
	last := step{"delete a namespace", request, func() error {
		return api.Delete(p.ctx, p.namespace, metav1.DeleteOptions{})
	}}

	return slices.Concat(
		[]step{first},
		p.configMapSteps(),
		p.podSteps(o),
		p.deploymentSteps(),
		p.gadgetSteps(),
		[]step{last},
	)
}

// configMapSteps covers the verbs that all kinds have.
func (p *process) configMapSteps() []step {
	ctx := p.ctx
	api := p.typed.CoreV1().ConfigMaps(p.namespace)
	metadataAPI := p.metadata.Resource(configMaps).Namespace(p.namespace)
	dynamicAPI := p.dynamic.Resource(configMaps).Namespace(p.namespace)
	foreignAPI := p.foreign.Resource(configMaps).Namespace(p.namespace)

	create := func(meta metav1.ObjectMeta, dryRun ...string) func() error {
		return func() error {
			object := &corev1.ConfigMap{ObjectMeta: meta}
			return errorOf(api.Create(ctx, object, metav1.CreateOptions{DryRun: dryRun}))
		}
	}
	patch := func(name string, patchType types.PatchType, body []byte, dryRun ...string) func() error {
		return func() error {
			return errorOf(api.Patch(ctx, name, patchType, body, metav1.PatchOptions{DryRun: dryRun}))
		}
	}
	remove := func(name string, dryRun ...string) func() error {
		return func() error { return api.Delete(ctx, name, metav1.DeleteOptions{DryRun: dryRun}) }
	}
	createUnseen := func(name string) error {
		metadata := "{labels: {color: red}, name: " + name + "}"
		object := p.parse("{apiVersion: v1, kind: ConfigMap, metadata: " + metadata + "}")
		return errorOf(foreignAPI.Create(ctx, object, metav1.CreateOptions{}))
	}
	generated := red("")
	generated.GenerateName = "g-"

	return []step{
		{"create as a dry run", response, create(red("a"), dryRun...)},
		{"create", response, create(red("a"))},
		{"create with a generated name", response, create(generated)},
		{"update", response, func() error {
			object := &corev1.ConfigMap{ObjectMeta: red("a"), Data: map[string]string{"v": "1"}}
			return errorOf(api.Update(ctx, object, metav1.UpdateOptions{}))
		}},

		{"patch as a dry run", response, patch("a", types.MergePatchType, paintBlue, dryRun...)},
		{"patch out of the selection", response, patch("a", types.MergePatchType, paintBlue)},
		{"patch that changes nothing", response, patch("a", types.MergePatchType, paintBlue)},
		{"patch into the selection", response, patch("a", types.StrategicMergePatchType, paintRed)},
		{"JSON patch", response, patch("a", types.JSONPatchType, replaceValue)},
		{"apply", response, func() error {
			object := applycorev1.ConfigMap("b", p.namespace).WithLabels(red("").Labels)
			return errorOf(api.Apply(ctx, object, metav1.ApplyOptions{FieldManager: "test"}))
		}},
		{"patch by the metadata client", event, func() error {
			body := []byte(`{"metadata":{"labels":{"size":"1"}}}`)
			_, err := metadataAPI.Patch(ctx, "b", types.MergePatchType, body, metav1.PatchOptions{})
			return err
		}},

		{"delete as a dry run", response, remove("a", dryRun...)},
		{"delete as a dry run by the dynamic client", response, func() error {
			return dynamicAPI.Delete(ctx, "a", metav1.DeleteOptions{DryRun: dryRun})
		}},
		{"delete", response, remove("a")},

		{"create again, with a finalizer", response, create(red("a", "example.com/x"))},
		{"begin a deletion", response, remove("a")},
		{"delete a terminating object", response, remove("a")},
		{"remove the last finalizer", response, patch("a", types.MergePatchType, removeFinalizers)},

		{"delete an object that the informers have not seen", request, func() error {
			return cmp.Or(createUnseen("c"), remove("c")())
		}},
		{"delete the successor of an object that they have", request, func() error {
			err := foreignAPI.Delete(ctx, "b", metav1.DeleteOptions{})
			return cmp.Or(err, createUnseen("b"), remove("b")())
		}},

		{"create for a collection", response, create(red("held", "example.com/x"))},
		{"delete a collection as a dry run", response, func() error {
			return api.DeleteCollection(ctx, metav1.DeleteOptions{DryRun: dryRun}, metav1.ListOptions{})
		}},
		{"delete a collection", event, func() error {
			err := createUnseen("d")
			allRed := metav1.ListOptions{LabelSelector: "color=red"}
			return cmp.Or(err, api.DeleteCollection(ctx, metav1.DeleteOptions{}, allRed))
		}},
		{"remove the last finalizer by an update", response, func() error {
			held, err := api.Get(ctx, "held", metav1.GetOptions{})
			if err != nil {
				return err
			}
			held.Finalizers = nil
			return errorOf(api.Update(ctx, held, metav1.UpdateOptions{}))
		}},
	}
}

var podSpec = corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "image"}}}

// podSteps covers bindings, graceful deletions and evictions.
func (p *process) podSteps(o Options) []step {
	ctx := p.ctx
	api := p.typed.CoreV1().Pods(p.namespace)
	remove := func(name string, options metav1.DeleteOptions) func() error {
		return func() error { return api.Delete(ctx, name, options) }
	}
	create := func(name, node string) func() error {
		spec := podSpec
		spec.NodeName = node
		return func() error {
			pod := &corev1.Pod{ObjectMeta: red(name), Spec: spec}
			return errorOf(api.Create(ctx, pod, metav1.CreateOptions{}))
		}
	}

	steps := []step{
		{"create a service account for pods", request, func() error {
			account := &corev1.ServiceAccount{ObjectMeta: red("default")}
			accounts := p.typed.CoreV1().ServiceAccounts(p.namespace)
			_, _ = accounts.Create(ctx, account, metav1.CreateOptions{}) // it may exist
			return nil
		}},
		{"create a pod without a node", request, create("a", "")},
		{"delete a pod without a node", request, remove("a", metav1.DeleteOptions{})},
		{"create a pod again", request, create("a", "")},
		{"bind a pod", request, func() error {
			binding := &corev1.Binding{
				ObjectMeta: metav1.ObjectMeta{Name: "a"},
				Target:     corev1.ObjectReference{Kind: "Node", Name: "node"},
			}
			return api.Bind(ctx, binding, metav1.CreateOptions{})
		}},
		{"patch a status", request, func() error {
			body := []byte(`{"status":{"message":"m"}}`)
			_, err := api.Patch(ctx, "a", types.MergePatchType, body, metav1.PatchOptions{}, "status")
			return err
		}},
		{"delete a pod with a grace period", request, remove("a", metav1.DeleteOptions{})},
		{"delete a pod at once", request, remove("a", *metav1.NewDeleteOptions(0))},
	}
	if !o.Eviction {
		return steps
	}

	evict := func(name string, dryRun ...string) func() error {
		return func() error {
			return api.EvictV1(ctx, &policyv1.Eviction{
				ObjectMeta:    metav1.ObjectMeta{Name: name},
				DeleteOptions: &metav1.DeleteOptions{DryRun: dryRun},
			})
		}
	}
	return append(steps,
		step{"create pods to evict", request, func() error {
			return cmp.Or(create("b", "")(), create("c", "node")())
		}},
		step{"evict as a dry run", response, evict("b", dryRun...)},
		step{"evict a pod without a node", request, evict("b")},
		step{"evict a pod with a grace period", request, evict("c")},
	)
}

// deploymentSteps covers the scale subresource and foreground deletion.
func (p *process) deploymentSteps() []step {
	ctx := p.ctx
	api := p.typed.AppsV1().Deployments(p.namespace)
	deployment := &appsv1.Deployment{ObjectMeta: red("a"), Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: red("").Labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: red(""), Spec: podSpec},
	}}

	return []step{
		{"create a deployment", request, func() error {
			return errorOf(api.Create(ctx, deployment, metav1.CreateOptions{}))
		}},
		{"scale", event, func() error {
			scale := &autoscalingv1.Scale{
				ObjectMeta: metav1.ObjectMeta{Name: "a"},
				Spec:       autoscalingv1.ScaleSpec{Replicas: 7},
			}
			return errorOf(api.UpdateScale(ctx, "a", scale, metav1.UpdateOptions{}))
		}},
		{"delete in the foreground", request, func() error {
			policy := metav1.DeletePropagationForeground
			return api.Delete(ctx, "a", metav1.DeleteOptions{PropagationPolicy: &policy})
		}},
	}
}

// gadgetSteps covers custom resources, and writes in another API version.
func (p *process) gadgetSteps() []step {
	ctx := p.ctx
	v1 := p.dynamic.Resource(gadgets).Namespace(p.namespace)
	v2 := p.dynamic.Resource(gadgets.GroupResource().WithVersion("v2")).Namespace(p.namespace)

	create := func(metadata string) func() error {
		const fields = "apiVersion: writes.example.com/v1, kind: Gadget, spec: {size: 1}"
		gadget := p.parse("{" + fields + ", metadata: " + metadata + "}")
		return func() error { return errorOf(v1.Create(ctx, gadget, metav1.CreateOptions{})) }
	}
	patch := func(api dynamic.ResourceInterface, body []byte, subresource ...string) func() error {
		return func() error {
			var options metav1.PatchOptions
			return errorOf(api.Patch(ctx, "a", types.MergePatchType, body, options, subresource...))
		}
	}
	remove := func(api dynamic.ResourceInterface) func() error {
		return func() error { return api.Delete(ctx, "a", metav1.DeleteOptions{}) }
	}
	const withFinalizer = "{name: a, labels: {color: red}, finalizers: [example.com/x]}"

	return []step{
		{"create a custom resource", response, create("{name: a, labels: {color: red}}")},
		{"patch its status", response, patch(v1, []byte(`{"status":{"ready":true}}`), "status")},
		{"patch it in another version", event, patch(v2, []byte(`{"spec":{"size":2}}`))},
		{"delete it in another version", response, remove(v2)},
		{"create it with a finalizer", response, create(withFinalizer)},
		{"begin its deletion", response, remove(v1)},
		{"remove its last finalizer", response, patch(v1, removeFinalizers)},
	}
}
