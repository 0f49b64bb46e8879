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
	"sigs.k8s.io/yaml"
)

var (
	configMaps  = corev1.SchemeGroupVersion.WithResource("configmaps")
	pods        = corev1.SchemeGroupVersion.WithResource("pods")
	namespaces  = corev1.SchemeGroupVersion.WithResource("namespaces")
	deployments = appsv1.SchemeGroupVersion.WithResource("deployments")
	gadgets     = schema.GroupVersionResource{Group: "writes.example.com", Version: "v1", Resource: "gadgets"}
)

const definition = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.writes.example.com}
spec:
  group: writes.example.com
  scope: Namespaced
  names: {plural: gadgets, kind: Gadget}
  versions:
  - {name: v1, served: true, storage: true, subresources: {status: {}}, schema: &any {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
  - {name: v2, served: true, storage: false, schema: *any}
`

func (p *process) parse(document string) *unstructured.Unstructured {
	var object unstructured.Unstructured
	p.must(yaml.Unmarshal([]byte(document), &object))
	return &object
}

// createDefinition waits until the server has gadgets.
func (p *process) createDefinition() {
	definitions := schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
	if _, err := p.foreign.Resource(definitions).Create(p.ctx, p.parse(definition), metav1.CreateOptions{}); !apierrors.IsAlreadyExists(err) {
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

// step is one write, or a few.
type step struct {
	name           string
	needsNoRequest bool // the response is enough for the informers
	write          func() error
}

func errorOf[T any](_ T, err error) error { return err }

func red(name string, finalizers ...string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Labels: map[string]string{"color": "red"}, Finalizers: finalizers}
}

var (
	dryRun           = []string{metav1.DryRunAll}
	paintBlue        = []byte(`{"metadata":{"labels":{"color":"blue"}}}`)
	paintRed         = []byte(`{"metadata":{"labels":{"color":"red"}}}`)
	removeFinalizers = []byte(`{"metadata":{"finalizers":null}}`)
)

func (p *process) steps(o Options) []step {
	api := p.typed.CoreV1().Namespaces()
	first := step{"create a namespace", false, func() error {
		return errorOf(api.Create(p.ctx, &corev1.Namespace{ObjectMeta: red(p.namespace)}, metav1.CreateOptions{}))
	}}
	last := step{"delete a namespace", false, func() error { return api.Delete(p.ctx, p.namespace, metav1.DeleteOptions{}) }}
	return slices.Concat([]step{first}, p.configMapSteps(), p.podSteps(o), p.deploymentSteps(), p.gadgetSteps(), []step{last})
}

func (p *process) configMapSteps() []step {
	ctx, api := p.ctx, p.typed.CoreV1().ConfigMaps(p.namespace)
	create := func(meta metav1.ObjectMeta, dryRun ...string) func() error {
		return func() error {
			return errorOf(api.Create(ctx, &corev1.ConfigMap{ObjectMeta: meta}, metav1.CreateOptions{DryRun: dryRun}))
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
		object := p.parse("{apiVersion: v1, kind: ConfigMap, metadata: {labels: {color: red}, name: " + name + "}}")
		return errorOf(p.foreign.Resource(configMaps).Namespace(p.namespace).Create(ctx, object, metav1.CreateOptions{}))
	}
	generated := red("")
	generated.GenerateName = "g-"
	return []step{
		{"create as a dry run", true, create(red("a"), dryRun...)},
		{"create", true, create(red("a"))},
		{"create with a generated name", true, create(generated)},
		{"update", true, func() error {
			return errorOf(api.Update(ctx, &corev1.ConfigMap{ObjectMeta: red("a"), Data: map[string]string{"v": "1"}}, metav1.UpdateOptions{}))
		}},
		{"patch as a dry run", true, patch("a", types.MergePatchType, paintBlue, dryRun...)},
		{"patch out of the selection", true, patch("a", types.MergePatchType, paintBlue)},
		{"patch that changes nothing", true, patch("a", types.MergePatchType, paintBlue)},
		{"patch into the selection", true, patch("a", types.StrategicMergePatchType, paintRed)},
		{"JSON patch", true, patch("a", types.JSONPatchType, []byte(`[{"op":"replace","path":"/data/v","value":"2"}]`))},
		{"apply", true, func() error {
			return errorOf(api.Apply(ctx, applycorev1.ConfigMap("b", p.namespace).WithLabels(red("").Labels), metav1.ApplyOptions{FieldManager: "test"}))
		}},
		{"patch by the metadata client", false, func() error {
			body := []byte(`{"metadata":{"labels":{"size":"1"}}}`)
			return errorOf(p.metadata.Resource(configMaps).Namespace(p.namespace).Patch(ctx, "b", types.MergePatchType, body, metav1.PatchOptions{}))
		}},
		{"delete as a dry run", true, remove("a", dryRun...)},
		{"delete as a dry run by the dynamic client", true, func() error {
			return p.dynamic.Resource(configMaps).Namespace(p.namespace).Delete(ctx, "a", metav1.DeleteOptions{DryRun: dryRun})
		}},
		{"delete", true, remove("a")},
		{"create again, with a finalizer", true, create(red("a", "example.com/x"))},
		{"begin a deletion", true, remove("a")},
		{"delete a terminating object", true, remove("a")},
		{"remove the last finalizer", true, patch("a", types.MergePatchType, removeFinalizers)},
		{"delete an object that the informers have not seen", false, func() error { return cmp.Or(createUnseen("c"), remove("c")()) }},
		{"delete the successor of an object that they have", false, func() error {
			err := p.foreign.Resource(configMaps).Namespace(p.namespace).Delete(ctx, "b", metav1.DeleteOptions{})
			return cmp.Or(err, createUnseen("b"), remove("b")())
		}},
		{"create for a collection", true, create(red("held", "example.com/x"))},
		{"delete a collection as a dry run", true, func() error {
			return api.DeleteCollection(ctx, metav1.DeleteOptions{DryRun: dryRun}, metav1.ListOptions{})
		}},
		{"delete a collection", false, func() error {
			return cmp.Or(createUnseen("d"), api.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "color=red"}))
		}},
		{"remove the last finalizer by an update", true, func() error {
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

func (p *process) podSteps(o Options) []step {
	ctx, api := p.ctx, p.typed.CoreV1().Pods(p.namespace)
	create := func(name, node string) func() error {
		spec := podSpec
		spec.NodeName = node
		return func() error {
			return errorOf(api.Create(ctx, &corev1.Pod{ObjectMeta: red(name), Spec: spec}, metav1.CreateOptions{}))
		}
	}
	steps := []step{
		{"create a service account for pods", false, func() error {
			account := &corev1.ServiceAccount{ObjectMeta: red("default")}
			_, _ = p.typed.CoreV1().ServiceAccounts(p.namespace).Create(ctx, account, metav1.CreateOptions{}) // it may exist
			return nil
		}},
		{"create a pod without a node", false, create("a", "")},
		{"delete a pod without a node", false, func() error { return api.Delete(ctx, "a", metav1.DeleteOptions{}) }},
		{"create a pod again", false, create("a", "")},
		{"bind a pod", false, func() error {
			return api.Bind(ctx, &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Target: corev1.ObjectReference{Kind: "Node", Name: "node"}}, metav1.CreateOptions{})
		}},
		{"patch a status", false, func() error {
			return errorOf(api.Patch(ctx, "a", types.MergePatchType, []byte(`{"status":{"message":"m"}}`), metav1.PatchOptions{}, "status"))
		}},
		{"delete a pod with a grace period", false, func() error { return api.Delete(ctx, "a", metav1.DeleteOptions{}) }},
		{"delete a pod at once", false, func() error { return api.Delete(ctx, "a", *metav1.NewDeleteOptions(0)) }},
	}
	if !o.Eviction {
		return steps
	}
	evict := func(name string, dryRun ...string) func() error {
		return func() error {
			return api.EvictV1(ctx, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: name}, DeleteOptions: &metav1.DeleteOptions{DryRun: dryRun}})
		}
	}
	return append(steps,
		step{"create pods to evict", false, func() error { return cmp.Or(create("b", "")(), create("c", "node")()) }},
		step{"evict as a dry run", true, evict("b", dryRun...)},
		step{"evict a pod without a node", false, evict("b")},
		step{"evict a pod with a grace period", false, evict("c")},
	)
}

func (p *process) deploymentSteps() []step {
	ctx, api := p.ctx, p.typed.AppsV1().Deployments(p.namespace)
	deployment := &appsv1.Deployment{ObjectMeta: red("a"), Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: red("").Labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: red(""), Spec: podSpec},
	}}
	return []step{
		{"create a deployment", false, func() error { return errorOf(api.Create(ctx, deployment, metav1.CreateOptions{})) }},
		{"scale", false, func() error {
			scale := &autoscalingv1.Scale{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Spec: autoscalingv1.ScaleSpec{Replicas: 7}}
			return errorOf(api.UpdateScale(ctx, "a", scale, metav1.UpdateOptions{}))
		}},
		{"delete in the foreground", false, func() error {
			return api.Delete(ctx, "a", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationForeground)})
		}},
	}
}

func (p *process) gadgetSteps() []step {
	ctx, api := p.ctx, p.dynamic.Resource(gadgets).Namespace(p.namespace)
	v2 := p.dynamic.Resource(schema.GroupVersionResource{Group: gadgets.Group, Version: "v2", Resource: gadgets.Resource}).Namespace(p.namespace)
	create := func(metadata string) func() error {
		gadget := p.parse("{apiVersion: writes.example.com/v1, kind: Gadget, spec: {size: 1}, metadata: " + metadata + "}")
		return func() error { return errorOf(api.Create(ctx, gadget, metav1.CreateOptions{})) }
	}
	return []step{
		{"create a custom resource", true, create("{name: a, labels: {color: red}}")},
		{"patch its status", true, func() error {
			return errorOf(api.Patch(ctx, "a", types.MergePatchType, []byte(`{"status":{"ready":true}}`), metav1.PatchOptions{}, "status"))
		}},
		{"patch it in another version", false, func() error {
			return errorOf(v2.Patch(ctx, "a", types.MergePatchType, []byte(`{"spec":{"size":2}}`), metav1.PatchOptions{}))
		}},
		{"delete it in another version", true, func() error { return v2.Delete(ctx, "a", metav1.DeleteOptions{}) }},
		{"create it with a finalizer", true, create("{name: a, labels: {color: red}, finalizers: [example.com/x]}")},
		{"begin its deletion", true, func() error { return api.Delete(ctx, "a", metav1.DeleteOptions{}) }},
		{"remove its last finalizer", true, func() error {
			return errorOf(api.Patch(ctx, "a", types.MergePatchType, removeFinalizers, metav1.PatchOptions{}))
		}},
	}
}
