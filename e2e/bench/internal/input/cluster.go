package input

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/podgen"
)

// generate yields the objects of a cluster of teams. A team runs 40 applications, each in one to
// three namespaces. A quarter of them are among 150 public ones, and the others are the team's own.
func (s Set) generate(yield func(client.Object) bool) {
	left := s.Count
	for team := 0; left > 0; team++ {
		var objects []client.Object
		r := newRandom("team", team)
		for i, template := range r.Perm(150)[:40] {
			if i >= 10 {
				template = 150 + 40*team + i
			}
			for _, stage := range []string{"prod", "staging", "dev"}[:1+r.IntN(3)] {
				w := newWorkload(fmt.Sprintf("team-%04d-%s", team, stage), template)
				objects = append(objects, w.objects(s)...)
			}
		}
		slices.SortFunc(objects, func(a, b client.Object) int {
			return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
		})
		for _, o := range objects[:min(left, len(objects))] {
			s.place(o, s.Count-left)
			left--
			if !yield(o) {
				return
			}
		}
	}
}

// place applies Nodes and Namespaces to the object with the number n.
func (s Set) place(o client.Object, n int) {
	if s.Nodes > 0 {
		o.(*corev1.Pod).Spec.NodeName = fmt.Sprint("node-", n%s.Nodes)
	}
	if s.Namespaces > 0 {
		o.SetNamespace(Namespace(n % s.Namespaces))
	}
}

// Namespace returns the name of one of Set.Namespaces, which count from 0.
func Namespace(n int) string { return fmt.Sprintf("team-%04d-prod", n) }

// Each set has objects in FirstNamespace: 40, if they are Apps. A set with Nodes has pods on FirstNode.
const (
	FirstNamespace = "team-0000-prod"
	FirstNode      = "node-0"
)

// FewPods selects the pods of one application of the first team.
func FewPods() labels.Set {
	return labels.Set{"app": newRandom("template", 160).podTemplate().Labels["app"]}
}

// workload is one application in one namespace.
type workload struct {
	random
	namespace, name string
	replicas        int
	template        corev1.PodTemplateSpec
}

func newWorkload(namespace string, template int) workload {
	w := workload{random: newRandom(namespace, template), namespace: namespace, template: newRandom("template", template).podTemplate()}
	w.name = w.template.Labels["app"]
	w.replicas = pick(w.random, 1, 1, 1, 2, 2, 3)
	if w.IntN(12) == 0 {
		w.replicas = 4 + w.count(10)
	}
	if w.IntN(2) == 0 { // another release, with another configuration
		w.template.Spec.Containers[0].Image += "-" + w.hex(7)
		w.template.Annotations["checksum/config"] = w.hex(64)
		w.template.Labels["pod-template-hash"] = w.hex(10)
	}
	return w
}

func (w workload) metadata(name, ownerKind string) metav1.ObjectMeta {
	m := metav1.ObjectMeta{Namespace: w.namespace, Name: name, UID: w.uid(), CreationTimestamp: w.time(), Generation: 1, Labels: w.template.Labels}
	m.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: ownerKind, Name: name, UID: w.uid(), Controller: new(true), BlockOwnerDeletion: new(true)}}
	return m
}

func (w workload) objects(s Set) []client.Object {
	var o client.Object
	switch s.Kind {
	case Pods:
		return w.pods()
	case Secrets:
		secret := &corev1.Secret{ObjectMeta: w.metadata(w.name, ""), Type: corev1.SecretTypeOpaque, Data: map[string][]byte{}}
		secret.Labels = nil
		secret.OwnerReferences = nil
		for range 1 + w.IntN(3) {
			data := w.bytes(16 + w.count(2500))
			secret.Data[w.words(2, ".")] = data
		}
		if s.ExtraBytes > 0 {
			secret.Data["release"] = w.bytes(s.ExtraBytes)
		}
		o = secret
	case ConfigMaps:
		data := map[string]string{"settings.yaml": w.settings(s.ExtraBytes)}
		o = &corev1.ConfigMap{ObjectMeta: w.metadata(w.name, "Deployment"), Data: data}
	default:
		ready := metav1.Condition{Type: "Ready", Status: "True", Reason: "Reconciled", Message: "applied revision " + w.hex(40), LastTransitionTime: w.time()}
		spec := map[string]any{"template": toMap(&w.template)}
		o = &unstructured.Unstructured{Object: map[string]any{
			"metadata": toMap(new(w.metadata(w.name, "Deployment"))), "spec": spec,
			"status": map[string]any{"observedGeneration": int64(1), "conditions": []any{toMap(&ready)}},
		}}
	}
	fields := toMap(o.DeepCopyObject())
	o.SetManagedFields([]metav1.ManagedFieldsEntry{managedFields("manager", s.Kind.GVK.GroupVersion().String(), fields, w.time())})
	o.GetObjectKind().SetGroupVersionKind(s.Kind.GVK)
	return []client.Object{o}
}

// samplePod has the parts that admission and the kubelet give every pod. It is made on demand, so that it does not
// count for the heap of a side.
var samplePod = sync.OnceValue(func() *corev1.Pod { return podgen.Pod(0, podgen.Options{}) })

func (w workload) pods() (pods []client.Object) {
	kind := pick(w.random, "ReplicaSet", "ReplicaSet", "ReplicaSet", "ReplicaSet", "Job", "StatefulSet")
	first := corev1.Pod{ObjectMeta: w.metadata(w.name+"-"+w.template.Labels["pod-template-hash"], kind), Spec: w.template.Spec}
	first.GenerateName = first.Name + "-"
	first.Annotations = w.template.Annotations
	if kind == "Job" {
		first.Labels = labels.Merge(first.Labels, labels.Set{"batch.kubernetes.io/controller-uid": string(first.OwnerReferences[0].UID), "batch.kubernetes.io/job-name": first.Name})
	}
	first.ManagedFields = append(first.ManagedFields, managedFields("kube-controller-manager", "v1", toMap(&first), w.time()))
	for i := range w.replicas {
		p := first.DeepCopy()
		p.Name = fmt.Sprint(p.GenerateName, w.hex(4), i)
		p.UID = w.uid()
		p.CreationTimestamp = w.time()
		p.ManagedFields[0].Time = &p.CreationTimestamp
		if kind == "StatefulSet" {
			p.Labels[appsv1.StatefulSetPodNameLabel] = p.Name
			p.Labels[appsv1.PodIndexLabel] = fmt.Sprint(i)
		}
		w.run(p)
		pods = append(pods, p)
	}
	return pods
}

// run adds what admission, the scheduler and the kubelet write.
func (r random) run(p *corev1.Pod) {
	later := func() metav1.Time { return metav1.Unix(p.CreationTimestamp.Unix()+int64(r.count(10)), 0) }
	token, node := samplePod().Spec.Volumes[len(samplePod().Spec.Volumes)-1], r.IntN(500)
	token.Name = "kube-api-access-" + r.hex(5)
	p.Spec.Volumes = append(p.Spec.Volumes, token)
	p.Spec.Tolerations = samplePod().Spec.Tolerations
	p.Spec.NodeName = fmt.Sprint("node-", node)
	host, ip := fmt.Sprintf("10.0.%d.%d", node/250, node%250), fmt.Sprintf("10.%d.%d.%d", 32+r.IntN(96), r.IntN(256), 1+r.IntN(254))
	p.Status = corev1.PodStatus{Phase: corev1.PodRunning, StartTime: new(later()), Conditions: slices.Clone(samplePod().Status.Conditions),
		HostIP: host, HostIPs: []corev1.HostIP{{IP: host}}, PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}}}
	for i := range p.Status.Conditions {
		p.Status.Conditions[i].LastTransitionTime = later()
	}
	for i := range p.Spec.Containers {
		c := &p.Spec.Containers[i]
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: token.Name, ReadOnly: true, MountPath: "/var/run/secrets/kubernetes.io/serviceaccount"})
		repository, _, _ := strings.Cut(c.Image, ":")
		status := corev1.ContainerStatus{Name: c.Name, Image: c.Image, ImageID: repository + "@sha256:" + newRandom(c.Image, 0).hex(64), Resources: &c.Resources,
			ContainerID: "containerd://" + r.hex(64), Ready: true, Started: new(true), State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: later()}}}
		for _, m := range c.VolumeMounts {
			status.VolumeMounts = append(status.VolumeMounts, corev1.VolumeMountStatus{Name: m.Name, MountPath: m.MountPath, ReadOnly: m.ReadOnly})
		}
		p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, status)
	}
	kubelet := kubeletFields()
	kubelet.Subresource = "status"
	kubelet.Time = new(later())
	kubelet.FieldsV1 = metav1.NewFieldsV1(strings.ReplaceAll(kubelet.FieldsV1.GetRawString(), samplePod().Status.PodIP, ip))
	p.ManagedFields = append(p.ManagedFields, kubelet)
}

var kubeletFields = sync.OnceValue(func() metav1.ManagedFieldsEntry {
	return managedFields("kubelet", "v1", map[string]any{"status": toMap(&samplePod().Status)}, metav1.Time{})
})

func (r random) podTemplate() (t corev1.PodTemplateSpec) {
	name := r.words(2, "-") + "-" + r.hex(3)
	t.Labels = labels.Set{"app": name, "pod-template-hash": r.hex(10)}
	t.Annotations = labels.Set{}
	for _, label := range []string{"name", "component", "part-of", "instance", "version"}[:r.IntN(6)] {
		t.Labels["app.kubernetes.io/"+label] = pick(r, name, r.words(1, ""))
	}
	for range r.count(1.2) {
		t.Annotations[r.words(2, ".io/")] = r.words(1+r.count(2), ",")
	}
	t.Spec = corev1.PodSpec{RestartPolicy: "Always", DNSPolicy: "ClusterFirst", SchedulerName: "default-scheduler", ServiceAccountName: name, DeprecatedServiceAccount: name,
		TerminationGracePeriodSeconds: new(int64(30)), EnableServiceLinks: new(true), SecurityContext: pick(r, &corev1.PodSecurityContext{}, samplePod().Spec.SecurityContext)}
	for range pick(r, 1, 1, 1, 1, 1, 2, 3) {
		t.Spec.Containers = append(t.Spec.Containers, r.container())
	}
	for i := range r.count(1.8) {
		volume := corev1.Volume{Name: fmt.Sprint(r.words(2, "-"), i), VolumeSource: pick(r,
			corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}},
			corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: r.words(3, "-"), DefaultMode: new(int32(0o644))}})}
		t.Spec.Volumes = append(t.Spec.Volumes, volume)
		t.Spec.Containers[0].VolumeMounts = append(t.Spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: volume.Name, MountPath: "/" + r.words(3, "/")})
	}
	return t
}

func (r random) container() corev1.Container {
	c := corev1.Container{Name: r.words(2, "-"), Image: fmt.Sprintf("registry.example.com/%s:v1.%d.%d", r.words(2, "/"), r.IntN(30), r.IntN(10)),
		ImagePullPolicy: "IfNotPresent", TerminationMessagePath: "/dev/termination-log", TerminationMessagePolicy: "File",
		SecurityContext: pick(r, nil, samplePod().Spec.Containers[0].SecurityContext)}
	for range r.count(6) {
		e := corev1.EnvVar{Name: strings.ToUpper(r.words(2+r.IntN(2), "_")), Value: r.words(1+r.count(1.5), ".")}
		if r.IntN(4) == 0 {
			e.ValueFrom = &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{Key: e.Value, LocalObjectReference: corev1.LocalObjectReference{Name: c.Name}}}
			e.Value = ""
		}
		c.Env = append(c.Env, e)
	}
	for range r.count(2.5) {
		c.Args = append(c.Args, "--"+r.words(2, "-")+"="+r.words(1, ""))
	}
	port := 1024 + r.Int32N(9000)
	for i, name := range []string{"http", "metrics"}[:r.IntN(3)] {
		c.Ports = append(c.Ports, corev1.ContainerPort{Name: name, ContainerPort: port + int32(i), Protocol: "TCP"})
	}
	for i, list := range []*corev1.ResourceList{&c.Resources.Requests, &c.Resources.Limits}[:r.IntN(3)] {
		*list = corev1.ResourceList{"cpu": *resource.NewMilliQuantity(50<<(3*i+r.IntN(3)), resource.DecimalSI), "memory": *resource.NewQuantity(1<<(25+3*i+r.IntN(3)), resource.BinarySI)}
	}
	for _, probe := range []**corev1.Probe{&c.ReadinessProbe, &c.LivenessProbe}[:r.IntN(3)] {
		*probe = &corev1.Probe{PeriodSeconds: 5 + r.Int32N(25), TimeoutSeconds: 1, SuccessThreshold: 1, FailureThreshold: 3}
		(*probe).HTTPGet = &corev1.HTTPGetAction{Path: "/" + r.words(1, ""), Port: intstr.FromInt32(port), Scheme: "HTTP"}
	}
	return c
}

func toMap(o any) map[string]any { return Must(runtime.DefaultUnstructuredConverter.ToUnstructured(o)) }

// managedFields returns the entry of a manager that has written all fields.
func managedFields(manager, version string, fields map[string]any, at metav1.Time) metav1.ManagedFieldsEntry {
	for _, unowned := range []string{"name", "namespace", "uid", "generation", "creationTimestamp"} {
		unstructured.RemoveNestedField(fields, "metadata", unowned)
	}
	return metav1.ManagedFieldsEntry{Manager: manager, Operation: "Update", APIVersion: version, Time: &at,
		FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(string(Must(json.Marshal(fieldSet(fields)))))}
}

// fieldSet returns the fields of a value in the format FieldsV1.
func fieldSet(value any) map[string]any {
	set := map[string]any{}
	fields, _ := value.(map[string]any)
	for name, field := range fields {
		if slices.Contains([]string{"containerStatuses", "hostIPs", "secretKeyRef", "selector"}, name) { // atomic
			field = nil
		}
		set["."] = struct{}{}
		set["f:"+name] = fieldSet(field)
	}
	items, _ := value.([]any)
	for _, item := range items {
		fields, _ := item.(map[string]any)
		for _, key := range []string{"uid", "mountPath", "containerPort", "name", "type", "ip"} {
			if id, ok := fields[key]; ok {
				set["."] = struct{}{}
				set[fmt.Sprintf("k:{%q:%#v}", key, id)] = fieldSet(item)
				break
			}
		}
	}
	return set
}

type random struct{ *rand.Rand }

func newRandom(purpose string, n int) random {
	return random{rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(purpose))), uint64(n)))}
}

func pick[T any](r random, choices ...T) T { return choices[r.IntN(len(choices))] }

// count returns a number that is mostly small, and sometimes several times the mean.
func (r random) count(mean float64) int { return int(r.ExpFloat64() * mean) }

func (r random) time() metav1.Time { return metav1.Unix(1_790_000_000+r.Int64N(5_000_000), 0) }

func (r random) text(alphabet string, n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = alphabet[r.IntN(len(alphabet))]
	}
	return string(text)
}

func (r random) bytes(n int) []byte {
	data := make([]byte, n)
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	return data
}

// settings returns size bytes of a configuration file.
func (r random) settings(size int) string {
	var b strings.Builder
	for b.Len() < size {
		fmt.Fprintf(&b, "- name: %s\n  value: %d\n", r.words(2, "_"), r.IntN(1000))
	}
	return b.String()[:size]
}

func (r random) hex(n int) string { return r.text("0123456789abcdef", n) }

func (r random) uid() types.UID {
	return types.UID(strings.Join([]string{r.hex(8), r.hex(4), r.hex(4), r.hex(4), r.hex(12)}, "-"))
}

// words returns random letters, which compress worse than real names.
func (r random) words(n int, separator string) string {
	words := make([]string, n)
	for i := range words {
		words[i] = r.text("abcdefghijklmnopqrstuvwxyz", 3+r.IntN(6))
	}
	return strings.Join(words, separator)
}
