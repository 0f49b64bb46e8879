package programs

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/harktest"
)

// state is what the server and the cloud hold at one moment.
type state struct {
	description
	selected     []*Task // the Tasks that the program watches
	all          []*Task
	configMaps   []*corev1.ConfigMap
	pods         []*corev1.Pod
	secrets      []*corev1.Secret
	resources    map[string]string
	cloudVersion int
	passwords    map[types.UID]string
}

func (w *world) readState() state {
	s := state{
		description:  w.description,
		all:          listAll[*Task](w.server),
		configMaps:   listAll[*corev1.ConfigMap](w.server),
		pods:         listAll[*corev1.Pod](w.server),
		secrets:      listAll[*corev1.Secret](w.server),
		resources:    w.cloud.allResources(),
		cloudVersion: w.cloud.poll(),
		passwords:    w.knownPasswords(),
	}
	for _, task := range s.all {
		if task.Labels[tierLabel] != "" {
			s.selected = append(s.selected, task)
		}
	}
	return s
}

func listAll[T harktest.Object](server *harktest.Server) []T {
	objects, err := harktest.List[T](server, namespace)
	utilruntime.Must(err)
	return objects
}

// find returns the object with a name, or nil.
func find[T client.Object](objects []T, name string) (object T) {
	if i := slices.IndexFunc(objects, func(o T) bool { return o.GetName() == name }); i >= 0 {
		return objects[i]
	}
	return object
}

// defects says for each Task that is not right what it lacks. It demands only
// what the program promises. For example, a status may show an old Secret, unless
// the program asks to be reconciled when the Secret changes.
func (s state) defects() map[string]string {
	defects := map[string]string{}
	for _, task := range s.selected {
		if defect := s.defectOf(task); defect != "" {
			defects[task.Name] = defect
		}
	}
	for name := range s.resources {
		if s.has(hasFinalizer) && find(s.all, name) == nil {
			defects[name] = "is gone without its cleanup"
		}
	}
	for _, child := range s.configMaps {
		if name := child.Labels[ownerLabel]; s.prunesInCleanup() && find(s.all, name) == nil {
			defects[name] = "has left its set behind"
		}
	}
	for _, secret := range s.secrets {
		if known, ok := s.passwords[secret.UID]; ok && known != string(secret.Data[passwordKey]) {
			defects[secret.Labels[ownerLabel]] = "has lost its password"
		}
	}
	return defects
}

func (s state) defectOf(task *Task) string {
	switch {
	case task.DeletionTimestamp != nil:
		return "is still terminating"
	case s.has(hasFinalizer) && !slices.Contains(task.Finalizers, finalizerName):
		return "has no finalizer"
	case s.isRefused(task):
		if s.has(reportsErrors) && task.Status.Error == "" {
			return "reports no error"
		}
		return ""
	case task.Status.Error != "":
		return "reports the error " + task.Status.Error
	case task.Status.Value != task.Spec.Value:
		return "has an old status"
	}

	for _, step := range s.steps {
		if !s.showsResult(task, step) {
			return "lacks the result of the step: " + step.String()
		}
	}
	return ""
}

// isRefused reports whether each reconcile of a Task has to fail.
func (s state) isRefused(task *Task) bool { return task.Spec.Broken && s.does(callCloud) }

func (s state) showsResult(task *Task, step step) bool {
	switch step.action {
	case listTasks:
		return !s.has(tracksTasks) || task.Status.Count == len(s.selected)
	case getShared, listShared:
		shared := find(s.secrets, sharedName)
		return !s.has(tracksSecret) || task.Status.Secret == string(shared.Data[valueKey])
	case keepChild:
		child := find(s.configMaps, childName(task, step))
		return child != nil && child.Data[valueKey] == task.Spec.Value
	case keepSecret:
		return find(s.secrets, task.Name) != nil
	case keepPassword:
		secret := find(s.secrets, passwordName(task))
		return secret != nil && metav1.IsControlledBy(secret, task) && string(secret.Data[valueKey]) == task.Spec.Value
	case keepSet:
		return s.hasRightSet(task)
	case keepPods:
		return s.hasRightPods(task)
	case annotateTask:
		return task.Annotations[valueKey] == task.Spec.Value
	case stampShared:
		return find(s.secrets, sharedName).Annotations[task.Name] != ""
	case heartbeat:
		return task.Status.Heartbeat != 0
	case callCloud:
		return s.resources[task.Name] == task.Spec.Value
	case pollCloud:
		return task.Status.Polled == s.cloudVersion
	}
	return true
}

func (s state) hasRightSet(task *Task) bool {
	var names []string
	for _, child := range s.configMaps {
		if !s.isInSet(child, task) {
			continue
		}
		if child.Data[valueKey] != task.Spec.Value {
			return false
		}
		names = append(names, child.Name)
	}
	slices.Sort(names)
	return slices.Equal(names, setNames(task))
}

func (s state) hasRightPods(task *Task) bool {
	var values []string
	for _, pod := range s.pods {
		if pod.Labels[ownerLabel] == task.Name {
			values = append(values, pod.Labels[valueKey])
		}
	}
	return slices.Equal(values, slices.Repeat([]string{task.Spec.Value}, podsPerTask))
}
