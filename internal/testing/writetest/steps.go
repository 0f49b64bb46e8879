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

	"github.com/gocampus/hark/internal/testing/rig"
)

// This file has the writes that Run makes: each verb and subresource whose
// response an informer has to understand.

// step is one write, or a few, after which Run compares all informers with the
// server. Each step builds on the objects that the earlier ones left behind.
type step struct {
	name  string
	needs need
	write func() error
}

// need is the most that an informer may use in order to show a write. Not every
// response has the new state of the object, so some steps must allow more than
// others. Each value also allows what the ones before it do.
type need uint8

const (
	// needsResponse allows only the response to the write. The watches stay frozen.
	needsResponse need = iota
	// needsWatch lets a read wait for watch events. If the read blocks, the test
	// thaws the watches.
	needsWatch
	// needsList lets an informer ask the server with a list request.
	needsList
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

// gadgetCRD is the CRD of gadgets. It serves two versions, so that a step can
// write in one that the informers do not watch.
const gadgetCRD = `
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

// parse returns the object in a YAML document.
func (p *process) parse(document string) *unstructured.Unstructured {
	var object unstructured.Unstructured
	rig.Must(p.t, yaml.Unmarshal([]byte(document), &object))
	return &object
}

// createGadgetCRD creates the CRD unless it exists, and waits for up to a
// minute until the server serves gadgets.
func (p *process) createGadgetCRD() {
	crds := p.foreign.Resource(schema.GroupVersionResource{
		Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions",
	})
	_, err := crds.Create(p.ctx, p.parse(gadgetCRD), metav1.CreateOptions{})
	if !apierrors.IsAlreadyExists(err) {
		rig.Must(p.t, err)
	}

	const pollInterval = 100 * time.Millisecond
	for range time.Minute / pollInterval {
		if _, err := p.foreign.Resource(gadgets).List(p.ctx, metav1.ListOptions{}); err == nil {
			return
		}
		time.Sleep(pollInterval)
	}
	p.t.Fatal("the server does not serve gadgets")
}

// redMeta returns metadata with the label color=red, which some of the informers
// select; see addInformers.
func redMeta(name string, finalizers ...string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name:       name,
		Labels:     map[string]string{"color": "red"},
		Finalizers: finalizers,
	}
}

// dryRunAll is the value of the option DryRun that makes a write a dry run.
var dryRunAll = []string{metav1.DryRunAll}

// The patches that the steps send. paintBlue takes an object out of the
// informers that select color=red, and paintRed brings it back.
var (
	paintBlue        = []byte(`{"metadata":{"labels":{"color":"blue"}}}`)
	paintRed         = []byte(`{"metadata":{"labels":{"color":"red"}}}`)
	replaceValue     = []byte(`[{"op":"replace","path":"/data/v","value":"2"}]`)
	removeFinalizers = []byte(`{"metadata":{"finalizers":null}}`)
)

// steps returns all steps in their order. The first creates the namespace that
// the others write in, and the last deletes it.
func (p *process) steps(o Options) []step {
	api := p.typed.CoreV1().Namespaces()
	first := step{"create a namespace", needsList, func() error {
		namespace := &corev1.Namespace{ObjectMeta: redMeta(p.namespace)}
		return rig.ErrorOf(api.Create(p.ctx, namespace, metav1.CreateOptions{}))
	}}
	last := step{"delete a namespace", needsList, func() error {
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
			return rig.ErrorOf(api.Create(ctx, object, metav1.CreateOptions{DryRun: dryRun}))
		}
	}
	patch := func(name string, patchType types.PatchType, body []byte, dryRun ...string) func() error {
		return func() error {
			return rig.ErrorOf(api.Patch(ctx, name, patchType, body, metav1.PatchOptions{DryRun: dryRun}))
		}
	}
	remove := func(name string, dryRun ...string) func() error {
		return func() error { return api.Delete(ctx, name, metav1.DeleteOptions{DryRun: dryRun}) }
	}

	// The informers do not learn of this creation while their watches are frozen.
	createUnseen := func(name string) error {
		metadata := "{labels: {color: red}, name: " + name + "}"
		object := p.parse("{apiVersion: v1, kind: ConfigMap, metadata: " + metadata + "}")
		return rig.ErrorOf(foreignAPI.Create(ctx, object, metav1.CreateOptions{}))
	}

	generated := redMeta("")
	generated.GenerateName = "g-"

	return []step{
		{"create as a dry run", needsResponse, create(redMeta("a"), dryRunAll...)},
		{"create", needsResponse, create(redMeta("a"))},
		{"create with a generated name", needsResponse, create(generated)},
		{"update", needsResponse, func() error {
			object := &corev1.ConfigMap{ObjectMeta: redMeta("a"), Data: map[string]string{"v": "1"}}
			return rig.ErrorOf(api.Update(ctx, object, metav1.UpdateOptions{}))
		}},

		{"patch as a dry run", needsResponse, patch("a", types.MergePatchType, paintBlue, dryRunAll...)},
		{"patch out of the selection", needsResponse, patch("a", types.MergePatchType, paintBlue)},
		{"patch that changes nothing", needsResponse, patch("a", types.MergePatchType, paintBlue)},
		{"patch into the selection", needsResponse, patch("a", types.StrategicMergePatchType, paintRed)},
		{"JSON patch", needsResponse, patch("a", types.JSONPatchType, replaceValue)},
		{"apply", needsResponse, func() error {
			object := applycorev1.ConfigMap("b", p.namespace).WithLabels(redMeta("").Labels)
			return rig.ErrorOf(api.Apply(ctx, object, metav1.ApplyOptions{FieldManager: "test"}))
		}},
		{"patch by the metadata client", needsWatch, func() error {
			body := []byte(`{"metadata":{"labels":{"size":"1"}}}`)
			_, err := metadataAPI.Patch(ctx, "b", types.MergePatchType, body, metav1.PatchOptions{})
			return err
		}},

		{"delete as a dry run", needsResponse, remove("a", dryRunAll...)},
		{"delete as a dry run by the dynamic client", needsResponse, func() error {
			return dynamicAPI.Delete(ctx, "a", metav1.DeleteOptions{DryRun: dryRunAll})
		}},
		{"delete", needsResponse, remove("a")},

		{"create again, with a finalizer", needsResponse, create(redMeta("a", "example.com/x"))},
		{"begin a deletion", needsResponse, remove("a")},
		{"delete a terminating object", needsResponse, remove("a")},
		{"remove the last finalizer", needsResponse, patch("a", types.MergePatchType, removeFinalizers)},

		{"delete an object that the informers have not seen", needsList, func() error {
			return cmp.Or(createUnseen("c"), remove("c")())
		}},
		{"delete the successor of an object that they have", needsList, func() error {
			err := foreignAPI.Delete(ctx, "b", metav1.DeleteOptions{})
			return cmp.Or(err, createUnseen("b"), remove("b")())
		}},

		{"create for a collection", needsResponse, create(redMeta("held", "example.com/x"))},
		{"delete a collection as a dry run", needsResponse, func() error {
			return api.DeleteCollection(ctx, metav1.DeleteOptions{DryRun: dryRunAll}, metav1.ListOptions{})
		}},
		{"delete a collection", needsWatch, func() error {
			err := createUnseen("d")
			allRed := metav1.ListOptions{LabelSelector: "color=red"}
			return cmp.Or(err, api.DeleteCollection(ctx, metav1.DeleteOptions{}, allRed))
		}},
		{"remove the last finalizer by an update", needsResponse, func() error {
			held, err := api.Get(ctx, "held", metav1.GetOptions{})
			if err != nil {
				return err
			}
			held.Finalizers = nil
			return rig.ErrorOf(api.Update(ctx, held, metav1.UpdateOptions{}))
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
			pod := &corev1.Pod{ObjectMeta: redMeta(name), Spec: spec}
			return rig.ErrorOf(api.Create(ctx, pod, metav1.CreateOptions{}))
		}
	}

	const noNode = ""
	const noGracePeriod = 0

	steps := []step{
		{"create a service account for pods", needsList, func() error {
			account := &corev1.ServiceAccount{ObjectMeta: redMeta("default")}
			accounts := p.typed.CoreV1().ServiceAccounts(p.namespace)
			// The error is ignored, because the server may have created the account.
			_, _ = accounts.Create(ctx, account, metav1.CreateOptions{})
			return nil
		}},
		{"create a pod without a node", needsList, create("a", noNode)},
		{"delete a pod without a node", needsList, remove("a", metav1.DeleteOptions{})},
		{"create a pod again", needsList, create("a", noNode)},
		{"bind a pod", needsList, func() error {
			binding := &corev1.Binding{
				Name:   "a",
				Target: corev1.ObjectReference{Kind: "Node", Name: "node"},
			}
			return api.Bind(ctx, binding, metav1.CreateOptions{})
		}},
		{"patch a status", needsList, func() error {
			body := []byte(`{"status":{"message":"m"}}`)
			_, err := api.Patch(ctx, "a", types.MergePatchType, body, metav1.PatchOptions{}, "status")
			return err
		}},
		{"delete a pod with a grace period", needsList, remove("a", metav1.DeleteOptions{})},
		{"delete a pod at once", needsList, remove("a", *metav1.NewDeleteOptions(noGracePeriod))},
	}
	if !o.Eviction {
		return steps
	}

	evict := func(name string, dryRun ...string) func() error {
		return func() error {
			return api.EvictV1(ctx, &policyv1.Eviction{
				Name:          name,
				DeleteOptions: &metav1.DeleteOptions{DryRun: dryRun},
			})
		}
	}
	return append(steps,
		step{"create pods to evict", needsList, func() error {
			return cmp.Or(create("b", noNode)(), create("c", "node")())
		}},
		step{"evict as a dry run", needsResponse, evict("b", dryRunAll...)},
		step{"evict a pod without a node", needsList, evict("b")},
		step{"evict a pod with a grace period", needsList, evict("c")},
	)
}

// deploymentSteps covers the scale subresource and foreground deletion.
func (p *process) deploymentSteps() []step {
	ctx := p.ctx
	api := p.typed.AppsV1().Deployments(p.namespace)
	deployment := &appsv1.Deployment{ObjectMeta: redMeta("a"), Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: redMeta("").Labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: redMeta(""), Spec: podSpec},
	}}

	return []step{
		{"create a deployment", needsList, func() error {
			return rig.ErrorOf(api.Create(ctx, deployment, metav1.CreateOptions{}))
		}},
		{"scale", needsWatch, func() error {
			scale := &autoscalingv1.Scale{
				Name: "a",
				Spec: autoscalingv1.ScaleSpec{Replicas: 7},
			}
			return rig.ErrorOf(api.UpdateScale(ctx, "a", scale, metav1.UpdateOptions{}))
		}},
		{"delete in the foreground", needsList, func() error {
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
		return func() error { return rig.ErrorOf(v1.Create(ctx, gadget, metav1.CreateOptions{})) }
	}
	patch := func(api dynamic.ResourceInterface, body []byte, subresource ...string) func() error {
		return func() error {
			var options metav1.PatchOptions
			return rig.ErrorOf(api.Patch(ctx, "a", types.MergePatchType, body, options, subresource...))
		}
	}
	remove := func(api dynamic.ResourceInterface) func() error {
		return func() error { return api.Delete(ctx, "a", metav1.DeleteOptions{}) }
	}
	const withFinalizer = "{name: a, labels: {color: red}, finalizers: [example.com/x]}"

	return []step{
		{"create a custom resource", needsResponse, create("{name: a, labels: {color: red}}")},
		{"patch its status", needsResponse, patch(v1, []byte(`{"status":{"ready":true}}`), "status")},
		{"patch it in another version", needsWatch, patch(v2, []byte(`{"spec":{"size":2}}`))},
		{"delete it in another version", needsResponse, remove(v2)},
		{"create it with a finalizer", needsResponse, create(withFinalizer)},
		{"begin its deletion", needsResponse, remove(v1)},
		{"remove its last finalizer", needsResponse, patch(v1, removeFinalizers)},
	}
}
