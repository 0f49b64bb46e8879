//go:build unix

package writes

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
)

var noOps = []noOp{
	deploymentNoOp("Deployment", 100, 3),
	configMapNoOp("ConfigMap", 200, 50),
	configMapNoOp("ConfigMap-10KB", 200, 10_000),
	configMapNoOp("ConfigMap-1MB", 10, 1_000_000),
	deploymentNoOp("2000-variables", 2, 2000),
	statusNoOp("UpdateStatus-50KB", 50, 50_000),
	statusNoOp("UpdateStatus-500KB", 20, 500_000),
}

func configMapNoOp(name string, objects, size int) noOp {
	text := textOf(size)
	return noOp{
		name: name, objects: objects, watch: hark.Owns[corev1.ConfigMap](),
		onHark: func(ctx context.Context, c *hark.Cache, key hark.Key) func() error {
			return func() error {
				want := applycore.ConfigMap(key.Name, key.Namespace).WithData(map[string]string{"settings": text})
				return rig.ErrorOf(hark.Apply[corev1.ConfigMap](ctx, c, want))
			}
		},
		onPeer: func() (client.Object, func()) {
			m := &corev1.ConfigMap{}
			return m, func() { m.Data = map[string]string{"settings": text} }
		},
	}
}

func deploymentNoOp(name string, objects, variables int) noOp {
	var env []corev1.EnvVar
	for i := range variables {
		env = append(env, corev1.EnvVar{Name: fmt.Sprint("SETTING_", i), Value: fmt.Sprint(i)})
	}

	const image = "nginx:1"
	return noOp{
		name: name, objects: objects, watch: hark.Owns[appsv1.Deployment](),
		onHark: func(ctx context.Context, c *hark.Cache, key hark.Key) func() error {
			site := &corev1.ConfigMap{Namespace: key.Namespace, Name: key.Name}
			return func() error {
				want := childrenOf(site, image).deployment
				for _, v := range env {
					want.Spec.Template.Spec.Containers[0].WithEnv(applycore.EnvVar().WithName(v.Name).WithValue(v.Value))
				}
				return rig.ErrorOf(hark.Apply[appsv1.Deployment](ctx, c, want))
			}
		},
		onPeer: func() (client.Object, func()) {
			d := &appsv1.Deployment{}
			return d, func() {
				setDeployment(d, &corev1.ConfigMap{Name: d.Name}, image)
				d.Spec.Template.Spec.Containers[0].Env = slices.Clone(env)
			}
		},
	}
}

// statusNoOp leaves the Get of the object out of Hark's side, since Reconcile gets that anyway.
func statusNoOp(name string, objects, size int) noOp {
	text := textOf(size)
	return noOp{
		name: name, objects: objects, watch: hark.Owns[Report]().OfKind(reportVersion.WithKind("Report")),
		create: func(name string) client.Object {
			r := &Report{Name: name}
			r.Spec.Text = text
			return r
		},
		onHark: func(ctx context.Context, c *hark.Cache, key hark.Key) func() error {
			r, err := hark.Get[Report](ctx, c, key)
			return func() error {
				if err != nil {
					return err
				}
				r.Status.Phase = "Ready"
				return hark.UpdateStatus(ctx, c, r)
			}
		},
		onPeer: func() (client.Object, func()) {
			r := &Report{}
			return r, func() { r.Status.Phase = "Ready" }
		},
	}
}

var reportVersion = schema.GroupVersion{Group: "example.com", Version: "v1"}

// A Report is a custom resource with a large spec.
type Report struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Text string `json:"text"`
	} `json:"spec"`
	Status struct {
		Phase string `json:"phase,omitempty"`
	} `json:"status"`
}

func (r *Report) DeepCopyObject() runtime.Object {
	copied := *r
	r.DeepCopyInto(&copied.ObjectMeta)
	return &copied
}

type ReportList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Report `json:"items"`
}

func (l *ReportList) DeepCopyObject() runtime.Object {
	copied := &ReportList{TypeMeta: l.TypeMeta, ListMeta: *l.DeepCopy()}
	for _, r := range l.Items {
		copied.Items = append(copied.Items, *r.DeepCopyObject().(*Report))
	}
	return copied
}

func addReport(types *runtime.Scheme) *runtime.Scheme {
	types.AddKnownTypes(reportVersion, &Report{}, &ReportList{})
	metav1.AddToGroupVersion(types, reportVersion)
	return types
}

const reportDefinition = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: reports.example.com}
spec:
  group: example.com
  names: {kind: Report, plural: reports}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {text: {type: string}}}
          status: {type: object, properties: {phase: {type: string}}}
`

// defineReport creates the CRD, and waits until it is served.
func defineReport(b *testing.B, admin client.Client) {
	var definition unstructured.Unstructured
	rig.Must(b, yaml.Unmarshal([]byte(reportDefinition), &definition))
	rig.Must(b, admin.Create(b.Context(), &definition))
	rig.Must(b, wait.PollUntilContextTimeout(b.Context(), 100*time.Millisecond, time.Minute, true,
		func(ctx context.Context) (bool, error) { return admin.List(ctx, &ReportList{}) == nil, nil }))
}
