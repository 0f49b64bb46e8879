package input

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The generated cluster is shared by teams, each of which runs its applications
// in one to three namespaces. An application is identified by the number that
// seeds its pod template. The first numbers are those of public applications,
// which several teams run. All others belong to a single team.
const (
	publicApps        = 150
	appsPerTeam       = 40
	publicAppsPerTeam = 10
)

// generate yields s.Count objects, from as many teams as that takes.
func (s Set) generate(yield func(client.Object) bool) {
	left := s.Count
	for team := 0; left > 0; team++ {
		objects := s.teamObjects(team)
		for _, o := range objects[:min(left, len(objects))] {
			s.place(o, s.Count-left)
			left--
			if !yield(o) {
				return
			}
		}
	}
}

// teamObjects returns the objects of one team, sorted by namespace and name.
func (s Set) teamObjects(team int) []client.Object {
	var objects []client.Object
	r := newRandom("team", team)
	// A team's first applications are a random choice of the public ones. The
	// rest of the permutation is not used.
	for i, app := range r.Perm(publicApps)[:appsPerTeam] {
		if i >= publicAppsPerTeam {
			app = privateApp(team, i)
		}
		for _, stage := range []string{"prod", "staging", "dev"}[:1+r.IntN(3)] {
			w := newWorkload(fmt.Sprintf("team-%04d-%s", team, stage), app)
			objects = append(objects, w.objects(s)...)
		}
	}

	slices.SortFunc(objects, func(a, b client.Object) int {
		return cmp.Or(
			cmp.Compare(a.GetNamespace(), b.GetNamespace()),
			cmp.Compare(a.GetName(), b.GetName()),
		)
	})
	return objects
}

// settingsKey is the only key of a ConfigMap.
const settingsKey = "settings.yaml"

// privateApp returns the number of a team's i-th application, which no other
// team runs. i is at least publicAppsPerTeam.
func privateApp(team, i int) int { return publicApps + appsPerTeam*team + i }

// place moves the n-th object of the set to its node and its namespace, and gives it
// its text, if s.Nodes, s.Namespaces and s.Texts ask for that.
func (s Set) place(o client.Object, n int) {
	if s.Nodes > 0 {
		o.(*corev1.Pod).Spec.NodeName = fmt.Sprint("node-", n%s.Nodes)
	}
	if s.Namespaces > 0 {
		o.SetNamespace(Namespace(n % s.Namespaces))
	}
	if s.Texts > 0 {
		o.(*corev1.ConfigMap).Data[settingsKey] = newRandom("text", n%s.Texts).settings(s.ExtraBytes)
	}
}

// Namespace returns the name of the n-th namespace of a Set whose field
// Namespaces is positive. n counts from 0.
func Namespace(n int) string { return fmt.Sprintf("team-%04d-prod", n) }

// These are for lists that must find something in a generated Set.
const (
	// FirstNamespace is the namespace in which the first team runs all of its
	// applications, so it has appsPerTeam Apps. It equals Namespace(0).
	FirstNamespace = "team-0000-prod"
	// FirstNode has pods if Set.Nodes is positive.
	FirstNode = "node-0"
)

// FewPods returns the labels that select the pods of one private application of
// the first team.
func FewPods() labels.Set {
	app := privateApp(0, publicAppsPerTeam)
	return labels.Set{"app": newRandom("template", app).podTemplate().Labels["app"]}
}

// workload is one application in one namespace.
type workload struct {
	random          // seeded by the namespace and the application
	namespace, name string
	replicas        int
	template        corev1.PodTemplateSpec
}

// newWorkload returns the workload of the application with the number app. All
// workloads of an application start from the same pod template.
func newWorkload(namespace string, app int) workload {
	w := workload{
		random:    newRandom(namespace, app),
		namespace: namespace,
		template:  newRandom("template", app).podTemplate(),
	}
	w.name = w.template.Labels["app"]

	// Most workloads are small, and a few are much larger.
	w.replicas = w.random.pick(1, 1, 1, 2, 2, 3)
	if w.IntN(12) == 0 {
		w.replicas = 4 + w.count(10)
	}

	// Half of them run another release, with another configuration.
	if w.IntN(2) == 0 {
		w.template.Spec.Containers[0].Image += "-" + w.hex(7)
		w.template.Annotations["checksum/config"] = w.hex(64)
		w.template.Labels["pod-template-hash"] = w.hex(10)
	}
	return w
}

// metadata returns the metadata of a new object. The object gets an owner of
// the kind ownerKind, which has the same name as the object.
func (w workload) metadata(name, ownerKind string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace:         w.namespace,
		Name:              name,
		UID:               w.uid(),
		CreationTimestamp: w.time(),
		Generation:        1,
		Labels:            w.template.Labels,
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion:         "apps/v1",
			Kind:               ownerKind,
			Name:               name,
			UID:                w.uid(),
			Controller:         new(true),
			BlockOwnerDeletion: new(true),
		}},
	}
}

// objects returns the workload's objects of s.Kind: its pods, or a single
// object of any other kind.
func (w workload) objects(s Set) []client.Object {
	var o client.Object
	switch s.Kind {
	case Pods:
		return w.pods()
	case Secrets:
		o = w.secret(s.ExtraBytes)
	case ConfigMaps:
		data := map[string]string{settingsKey: w.settings(s.ExtraBytes)}
		o = &corev1.ConfigMap{ObjectMeta: w.metadata(w.name, "Deployment"), Data: data}
	case Leases:
		o = w.lease()
	case Events:
		o = w.event()
	case Nodes:
		o = w.node()
	case Services:
		o = w.service()
	case Deployments:
		o = w.deployment()
	default:
		o = w.customResource()
	}

	// Record one field manager as the owner of all fields.
	fields := toMap(o.DeepCopyObject())
	entry := managedFields("manager", s.Kind.GVK.GroupVersion().String(), fields, w.time())
	o.SetManagedFields([]metav1.ManagedFieldsEntry{entry})
	o.GetObjectKind().SetGroupVersionKind(s.Kind.GVK)
	return []client.Object{o}
}

// secret returns a Secret with one to three random values, and another of
// extraBytes if that is positive. It has no labels and no owner.
func (w workload) secret(extraBytes int) *corev1.Secret {
	secret := &corev1.Secret{
		ObjectMeta: w.metadata(w.name, ""),
		Type:       corev1.SecretTypeOpaque,
		Data:       map[string][]byte{},
	}
	secret.Labels = nil
	secret.OwnerReferences = nil

	for range 1 + w.IntN(3) {
		data := w.bytes(16 + w.count(2500))
		secret.Data[w.words(2, ".")] = data
	}
	if extraBytes > 0 {
		secret.Data["release"] = w.bytes(extraBytes)
	}
	return secret
}

// customResource returns an object whose spec contains the pod template.
func (w workload) customResource() *unstructured.Unstructured {
	status := w.appStatus(1)
	return &unstructured.Unstructured{Object: map[string]any{
		"metadata": toMap(new(w.metadata(w.name, "Deployment"))),
		"spec":     map[string]any{"template": toMap(&w.template)},
		"status":   status,
	}}
}

// appStatus returns the status of an App whose operator has applied a new
// revision.
func (r random) appStatus(generation int64) map[string]any {
	ready := metav1.Condition{
		Type:               "Ready",
		Status:             "True",
		Reason:             "Reconciled",
		Message:            "applied revision " + r.hex(40),
		LastTransitionTime: r.time(),
	}
	return map[string]any{"observedGeneration": generation, "conditions": []any{toMap(&ready)}}
}
