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

// privateApp returns the number of a team's i-th application, if that is not a
// public one.
func privateApp(team, i int) int { return publicApps + appsPerTeam*team + i }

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

// Each set has objects in FirstNamespace: 40, if they are Apps. A set with
// Nodes has pods on FirstNode.
const (
	FirstNamespace = "team-0000-prod"
	FirstNode      = "node-0"
)

// FewPods selects the pods of one application of the first team.
func FewPods() labels.Set {
	app := privateApp(0, publicAppsPerTeam)
	return labels.Set{"app": newRandom("template", app).podTemplate().Labels["app"]}
}

// workload is one application in one namespace.
type workload struct {
	random
	namespace, name string
	replicas        int
	template        corev1.PodTemplateSpec
}

func newWorkload(namespace string, app int) workload {
	w := workload{
		random:    newRandom(namespace, app),
		namespace: namespace,
		template:  newRandom("template", app).podTemplate(),
	}
	w.name = w.template.Labels["app"]

	// Most workloads are small, and a few are much larger.
	w.replicas = pick(w.random, 1, 1, 1, 2, 2, 3)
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

// metadata returns the metadata of a new object, whose owner has the same name.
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
		data := map[string]string{"settings.yaml": w.settings(s.ExtraBytes)}
		o = &corev1.ConfigMap{ObjectMeta: w.metadata(w.name, "Deployment"), Data: data}
	default:
		o = w.customResource()
	}

	fields := toMap(o.DeepCopyObject())
	entry := managedFields("manager", s.Kind.GVK.GroupVersion().String(), fields, w.time())
	o.SetManagedFields([]metav1.ManagedFieldsEntry{entry})
	o.GetObjectKind().SetGroupVersionKind(s.Kind.GVK)
	return []client.Object{o}
}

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
	ready := metav1.Condition{
		Type:               "Ready",
		Status:             "True",
		Reason:             "Reconciled",
		Message:            "applied revision " + w.hex(40),
		LastTransitionTime: w.time(),
	}
	return &unstructured.Unstructured{Object: map[string]any{
		"metadata": toMap(new(w.metadata(w.name, "Deployment"))),
		"spec":     map[string]any{"template": toMap(&w.template)},
		"status": map[string]any{
			"observedGeneration": int64(1),
			"conditions":         []any{toMap(&ready)},
		},
	}}
}

// A pod is generated in the stages that it passes in a cluster. Its controller
// creates it from a template, admission adds the token of its service account,
// the scheduler picks a node, and the kubelet reports its status.

// samplePod supplies the parts that admission and the kubelet add to every pod.
// It is created on demand, so that it does not count towards the heap of a
// process that is being measured.
var samplePod = sync.OnceValue(func() *corev1.Pod { return podgen.Pod(0, podgen.Options{}) })

// pods returns a running pod for each replica.
func (w workload) pods() (pods []client.Object) {
	ownerKind := pick(w.random,
		"ReplicaSet", "ReplicaSet", "ReplicaSet", "ReplicaSet", "Job", "StatefulSet")
	prototype := w.podPrototype(ownerKind)

	for i := range w.replicas {
		p := prototype.DeepCopy()
		p.Name = fmt.Sprint(p.GenerateName, w.hex(4), i)
		p.UID = w.uid()
		p.CreationTimestamp = w.time()
		p.ManagedFields[0].Time = &p.CreationTimestamp
		if ownerKind == "StatefulSet" {
			p.Labels[appsv1.StatefulSetPodNameLabel] = p.Name
			p.Labels[appsv1.PodIndexLabel] = fmt.Sprint(i)
		}

		w.startPod(p)
		pods = append(pods, p)
	}
	return pods
}

// podPrototype returns what the pods of the workload have in common when their
// controller creates them.
func (w workload) podPrototype(ownerKind string) *corev1.Pod {
	ownerName := w.name + "-" + w.template.Labels["pod-template-hash"]
	p := &corev1.Pod{ObjectMeta: w.metadata(ownerName, ownerKind), Spec: w.template.Spec}
	p.GenerateName = ownerName + "-"
	p.Annotations = w.template.Annotations
	if ownerKind == "Job" {
		p.Labels = labels.Merge(p.Labels, labels.Set{
			"batch.kubernetes.io/controller-uid": string(p.OwnerReferences[0].UID),
			"batch.kubernetes.io/job-name":       ownerName,
		})
	}

	entry := managedFields("kube-controller-manager", "v1", toMap(p), w.time())
	p.ManagedFields = append(p.ManagedFields, entry)
	return p
}

// startPod adds what admission, the scheduler and the kubelet write.
func (r random) startPod(p *corev1.Pod) {
	const nodes, nodesPerSubnet = 500, 250
	node := r.IntN(nodes)

	r.admit(p)
	p.Spec.NodeName = fmt.Sprint("node-", node)
	r.setStatus(p, fmt.Sprintf("10.0.%d.%d", node/nodesPerSubnet, node%nodesPerSubnet))
}

// admit adds the default tolerations, and mounts the service account's token.
func (r random) admit(p *corev1.Pod) {
	sample := &samplePod().Spec
	p.Spec.Tolerations = sample.Tolerations

	token := sample.Volumes[len(sample.Volumes)-1]
	token.Name = "kube-api-access-" + r.hex(5)
	p.Spec.Volumes = append(p.Spec.Volumes, token)
	for i := range p.Spec.Containers {
		c := &p.Spec.Containers[i]
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{
			Name:      token.Name,
			ReadOnly:  true,
			MountPath: "/var/run/secrets/kubernetes.io/serviceaccount",
		})
	}
}

// setStatus makes a pod running, and adds the kubelet's managedFields.
func (r random) setStatus(p *corev1.Pod, hostIP string) {
	created := p.CreationTimestamp
	podIP := fmt.Sprintf("10.%d.%d.%d", 32+r.IntN(96), r.IntN(256), 1+r.IntN(254))
	p.Status = corev1.PodStatus{
		Phase:      corev1.PodRunning,
		StartTime:  new(r.soonAfter(created)),
		Conditions: slices.Clone(samplePod().Status.Conditions),
		HostIP:     hostIP,
		HostIPs:    []corev1.HostIP{{IP: hostIP}},
		PodIP:      podIP,
		PodIPs:     []corev1.PodIP{{IP: podIP}},
	}
	for i := range p.Status.Conditions {
		p.Status.Conditions[i].LastTransitionTime = r.soonAfter(created)
	}
	for i := range p.Spec.Containers {
		status := r.containerStatus(&p.Spec.Containers[i], created)
		p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, status)
	}

	// The entry contains the pod's address, which is the key in the list podIPs.
	entry := kubeletFields()
	entry.Subresource = "status"
	entry.Time = new(r.soonAfter(created))
	fields := strings.ReplaceAll(entry.FieldsV1.GetRawString(), samplePod().Status.PodIP, podIP)
	entry.FieldsV1 = metav1.NewFieldsV1(fields)
	p.ManagedFields = append(p.ManagedFields, entry)
}

// containerStatus returns the status of a container that is ready.
func (r random) containerStatus(c *corev1.Container, created metav1.Time) corev1.ContainerStatus {
	// The digest has its own seed, so that all pods agree on it.
	repository, _, _ := strings.Cut(c.Image, ":")
	digest := newRandom(c.Image, 0).hex(64)

	status := corev1.ContainerStatus{
		Name:        c.Name,
		Image:       c.Image,
		ImageID:     repository + "@sha256:" + digest,
		Resources:   &c.Resources,
		ContainerID: "containerd://" + r.hex(64),
		Ready:       true,
		Started:     new(true),
	}
	status.State.Running = &corev1.ContainerStateRunning{StartedAt: r.soonAfter(created)}
	for _, m := range c.VolumeMounts {
		status.VolumeMounts = append(status.VolumeMounts, corev1.VolumeMountStatus{
			Name: m.Name, MountPath: m.MountPath, ReadOnly: m.ReadOnly,
		})
	}
	return status
}

// kubeletFields returns the entry of managedFields for the status of samplePod.
var kubeletFields = sync.OnceValue(func() metav1.ManagedFieldsEntry {
	fields := map[string]any{"status": toMap(&samplePod().Status)}
	return managedFields("kubelet", "v1", fields, metav1.Time{})
})

// podTemplate returns the pod template of a generated application, whose name
// is in the label "app". Templates differ in shape as well as in values: each
// has its own number of labels, containers, volumes and so on.
func (r random) podTemplate() (t corev1.PodTemplateSpec) {
	name := r.words(2, "-") + "-" + r.hex(3)
	t.Labels = labels.Set{"app": name, "pod-template-hash": r.hex(10)}
	t.Annotations = labels.Set{}
	recommended := []string{"name", "component", "part-of", "instance", "version"}
	for _, label := range someOf(r, recommended...) {
		t.Labels["app.kubernetes.io/"+label] = pick(r, name, r.words(1, ""))
	}
	for range r.count(1.2) {
		t.Annotations[r.words(2, ".io/")] = r.words(1+r.count(2), ",")
	}

	t.Spec = corev1.PodSpec{
		RestartPolicy:                 "Always",
		DNSPolicy:                     "ClusterFirst",
		SchedulerName:                 "default-scheduler",
		ServiceAccountName:            name,
		DeprecatedServiceAccount:      name,
		TerminationGracePeriodSeconds: new(int64(30)),
		EnableServiceLinks:            new(true),
	}
	t.Spec.SecurityContext = pick(r, &corev1.PodSecurityContext{}, samplePod().Spec.SecurityContext)
	for range pick(r, 1, 1, 1, 1, 1, 2, 3) {
		t.Spec.Containers = append(t.Spec.Containers, r.container())
	}
	for i := range r.count(1.8) {
		r.addVolume(&t.Spec, i)
	}
	return t
}

// addVolume adds the i-th volume to a pod, and mounts it in the first container.
func (r random) addVolume(spec *corev1.PodSpec, i int) {
	name := fmt.Sprint(r.words(2, "-"), i)
	secret := &corev1.SecretVolumeSource{
		SecretName:  r.words(3, "-"),
		DefaultMode: new(int32(0o644)),
	}
	source := pick(r,
		corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}},
		corev1.VolumeSource{Secret: secret},
	)
	spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})

	mount := corev1.VolumeMount{Name: name, MountPath: "/" + r.words(3, "/")}
	spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts, mount)
}

func (r random) container() corev1.Container {
	c := corev1.Container{
		Name:                     r.words(2, "-"),
		Image:                    r.image(),
		ImagePullPolicy:          "IfNotPresent",
		TerminationMessagePath:   "/dev/termination-log",
		TerminationMessagePolicy: "File",
		SecurityContext:          pick(r, nil, samplePod().Spec.Containers[0].SecurityContext),
	}
	for range r.count(6) {
		c.Env = append(c.Env, r.envVar(c.Name))
	}
	for range r.count(2.5) {
		c.Args = append(c.Args, "--"+r.words(2, "-")+"="+r.words(1, ""))
	}

	port := 1024 + r.Int32N(9000)
	for i, name := range someOf(r, "http", "metrics") {
		c.Ports = append(c.Ports, corev1.ContainerPort{
			Name: name, ContainerPort: port + int32(i), Protocol: "TCP",
		})
	}
	c.Resources = r.resources()
	for _, probe := range someOf(r, &c.ReadinessProbe, &c.LivenessProbe) {
		*probe = r.probe(port)
	}
	return c
}

func (r random) image() string {
	return fmt.Sprintf("registry.example.com/%s:v1.%d.%d", r.words(2, "/"), r.IntN(30), r.IntN(10))
}

// envVar returns a variable. One in four takes its value from the named Secret.
func (r random) envVar(secretName string) corev1.EnvVar {
	name := strings.ToUpper(r.words(2+r.IntN(2), "_"))
	value := r.words(1+r.count(1.5), ".")
	if r.IntN(4) != 0 {
		return corev1.EnvVar{Name: name, Value: value}
	}

	selector := &corev1.SecretKeySelector{Key: value}
	selector.Name = secretName
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: selector}}
}

// resources returns nothing, only requests, or requests and limits.
func (r random) resources() (resources corev1.ResourceRequirements) {
	const mebibyte = 1 << 20

	// Requests double the base 0 to 2 times, and limits 3 to 5 times, so a limit
	// always exceeds its request.
	for i, list := range someOf(r, &resources.Requests, &resources.Limits) {
		milliCPU := int64(50) << (3*i + r.IntN(3))
		memory := int64(32*mebibyte) << (3*i + r.IntN(3))
		*list = corev1.ResourceList{
			"cpu":    *resource.NewMilliQuantity(milliCPU, resource.DecimalSI),
			"memory": *resource.NewQuantity(memory, resource.BinarySI),
		}
	}
	return resources
}

func (r random) probe(port int32) *corev1.Probe {
	probe := &corev1.Probe{
		PeriodSeconds:    5 + r.Int32N(25),
		TimeoutSeconds:   1,
		SuccessThreshold: 1,
		FailureThreshold: 3,
	}
	probe.HTTPGet = &corev1.HTTPGetAction{
		Path:   "/" + r.words(1, ""),
		Port:   intstr.FromInt32(port),
		Scheme: "HTTP",
	}
	return probe
}

// managedFields returns the entry that an API server would record for a manager
// that wrote all the given fields of a generated object. It removes from fields
// the metadata that no manager owns.
func managedFields(
	manager, version string, fields map[string]any, at metav1.Time,
) metav1.ManagedFieldsEntry {
	for _, unowned := range []string{"name", "namespace", "uid", "generation", "creationTimestamp"} {
		unstructured.RemoveNestedField(fields, "metadata", unowned)
	}
	return metav1.ManagedFieldsEntry{
		Manager:    manager,
		Operation:  "Update",
		APIVersion: version,
		Time:       &at,
		FieldsType: "FieldsV1",
		FieldsV1:   metav1.NewFieldsV1(string(Must(json.Marshal(fieldSet(fields))))),
	}
}

// These stand in for the schema that a server would consult.
var (
	// atomicFields are owned as a whole, so their content is not listed.
	atomicFields = []string{"containerStatuses", "hostIPs", "secretKeyRef", "selector"}

	// listKeys are the fields that may identify an item of a list. The first one
	// that the item has is used.
	listKeys = []string{"uid", "mountPath", "containerPort", "name", "type", "ip"}
)

// fieldSet returns the fields of a value in the format FieldsV1, where "f:"
// names a field, "k:" an item of a list, and "." the value itself. For example,
// the list [{"name": "a"}] becomes
//
//	{".": {}, "k:{\"name\":\"a\"}": {".": {}, "f:name": {}}}
func fieldSet(value any) map[string]any {
	set := map[string]any{}
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			if slices.Contains(atomicFields, name) {
				field = nil
			}
			set["f:"+name] = fieldSet(field)
		}
	case []any:
		for _, item := range value {
			if key, ok := itemKey(item); ok {
				set["k:"+key] = fieldSet(item)
			}
		}
	}

	if len(set) > 0 {
		set["."] = struct{}{}
	}
	return set
}

// itemKey returns what identifies an item of a list, such as {"name":"a"}.
func itemKey(item any) (key string, ok bool) {
	fields, _ := item.(map[string]any)
	for _, name := range listKeys {
		if id, ok := fields[name]; ok {
			return fmt.Sprintf("{%q:%#v}", name, id), true
		}
	}
	return "", false
}

// toMap returns the fields of the struct that o points to.
func toMap(o any) map[string]any {
	return Must(runtime.DefaultUnstructuredConverter.ToUnstructured(o))
}

// random draws the values of generated objects. Its seeds are fixed, so that
// every run of the benchmark measures the same objects. Adding or reordering
// draws changes those objects.
type random struct{ *rand.Rand }

// newRandom returns a generator whose sequence depends only on the arguments.
func newRandom(purpose string, n int) random {
	return random{rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(purpose))), uint64(n)))}
}

// pick returns one of the choices. Repeat a choice to make it more likely.
func pick[T any](r random, choices ...T) T { return choices[r.IntN(len(choices))] }

// someOf returns a prefix of the choices, which may be empty or complete.
func someOf[T any](r random, choices ...T) []T { return choices[:r.IntN(len(choices)+1)] }

// count returns a number that is mostly small, and sometimes several times the
// mean.
func (r random) count(mean float64) int { return int(r.ExpFloat64() * mean) }

// time returns a moment within two months of late 2026.
func (r random) time() metav1.Time { return metav1.Unix(1_790_000_000+r.Int64N(5_000_000), 0) }

// soonAfter returns a moment about ten seconds after t, on average.
func (r random) soonAfter(t metav1.Time) metav1.Time {
	return metav1.Unix(t.Unix()+int64(r.count(10)), 0)
}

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

// words joins n words of random letters, which compress worse than real names.
func (r random) words(n int, separator string) string {
	words := make([]string, n)
	for i := range words {
		words[i] = r.text("abcdefghijklmnopqrstuvwxyz", 3+r.IntN(6))
	}
	return strings.Join(words, separator)
}
