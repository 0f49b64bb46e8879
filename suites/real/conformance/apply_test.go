package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/applytest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func realConfig(t *testing.T) *rest.Config { return configOf(t, realServer(t)) }

func configOf(t *testing.T, s *server) *rest.Config {
	config, err := clientcmd.BuildConfigFromFlags("", s.kubeconfig)
	rig.Must(t, err)
	config.QPS = -1
	return config
}

func TestApply_findsNothingToDoOnlyWhereTheServerDoesNothing(t *testing.T) {
	config := realConfig(t)
	var definition unstructured.Unstructured
	rig.Must(t, yaml.Unmarshal([]byte(applytest.Definition), &definition))
	definitions := schema.GroupVersionResource{
		Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions",
	}
	_, err := dynamic.NewForConfigOrDie(config).Resource(definitions).
		Apply(t.Context(), definition.GetName(), &definition, metav1.ApplyOptions{FieldManager: "test"})
	rig.Must(t, err)
	for !hasGadgets(t, config) {
		time.Sleep(compactionPoll)
	}

	applytest.Compare(t, config, randtest.Seed(t), 2000)
}

func TestApply_knowsTheDefaultsInAtomicValues(t *testing.T) {
	applytest.CompareDefaults(t, realConfig(t), randtest.Seed(t), 500)
}

// hasGadgets reports whether the server can list Gadgets. It starts its cache of a custom kind
// only with the first request, and refuses lists until that is filled.
func hasGadgets(t *testing.T, config *rest.Config) bool {
	client := kubernetes.NewForConfigOrDie(config)
	_, err := client.ServerResourcesForGroupVersion("example.com/v1")
	if err == nil {
		err = client.RESTClient().Get().AbsPath("/apis/example.com/v1/gadgets").Do(t.Context()).Error()
	}
	if !apierrors.IsNotFound(err) && !apierrors.IsTooManyRequests(err) {
		rig.Must(t, err)
	}
	return err == nil
}

// The preconditions of both calls rely on details of the server. So the watches here
// deliver nothing after the first list, and the cache is wrong about each object.
func TestWrites_meetTheirPreconditionsOnARealServer(t *testing.T) {
	config := realConfig(t)
	core := kubernetes.NewForConfigOrDie(config).CoreV1()
	namespace, err := core.Namespaces().Create(t.Context(),
		&corev1.Namespace{GenerateName: "writes-"}, metav1.CreateOptions{})
	rig.Must(t, err)
	quotas, children := core.ResourceQuotas(namespace.Name), core.ConfigMaps(namespace.Name)
	newQuota := func() error {
		quota := &corev1.ResourceQuota{Name: "owner"}
		return rig.ErrorOf(quotas.Create(t.Context(), quota, metav1.CreateOptions{}))
	}
	rig.Must(t, newQuota())

	network := flaky.New(flaky.Options{})
	flaky.Install(config, network.Wrap)
	steps := func(ctx context.Context, c *hark.Cache, quota *corev1.ResourceQuota) (outcomes []string) {
		for _, stream := range network.Streams() {
			stream.Freeze(time.Minute)
		}
		note := func(err error) {
			switch {
			case errors.Is(err, hark.ErrNotOwned):
				outcomes = append(outcomes, "refused")
			case apierrors.IsConflict(err):
				outcomes = append(outcomes, http.StatusText(http.StatusConflict))
			default:
				outcomes = append(outcomes, fmt.Sprint(err))
			}
		}
		apply := func(name, value string) {
			child := applycore.ConfigMap(name, "").WithData(map[string]string{"a": value})
			note(rig.ErrorOf(hark.Apply[corev1.ConfigMap](ctx, c, child)))
		}
		patch := func(body string) error {
			return rig.ErrorOf(children.Patch(ctx, "child", types.MergePatchType, []byte(body), metav1.PatchOptions{}))
		}

		stranger := &corev1.ConfigMap{Name: "stranger"}
		note(rig.ErrorOf(children.Create(ctx, stranger, metav1.CreateOptions{})))
		apply("stranger", "1")

		apply("child", "1")
		note(patch(`{"data":{"b":"1"}}`))
		apply("child", "2")
		note(patch(`{"metadata":{"ownerReferences":null}}`))
		apply("child", "3")
		note(children.Delete(ctx, "child", metav1.DeleteOptions{}))
		apply("child", "4")

		quota.Status.Used = corev1.ResourceList{corev1.ResourcePods: {}}
		note(hark.UpdateStatus(ctx, c, quota))
		note(errors.Join(quotas.Delete(ctx, "owner", metav1.DeleteOptions{}), newQuota()))
		quota.Status.Used = nil
		note(hark.UpdateStatus(ctx, c, quota))
		return outcomes
	}

	done := make(chan []string, 1)
	m := hark.NewManager(rig.Connect(t, config), hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(namespace.Name),
	})
	rig.Start(t, hark.New(m, hark.Options[corev1.ResourceQuota]{
		Watches: []hark.Watch{hark.Owns[corev1.ConfigMap]()},
		Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, quota *corev1.ResourceQuota) (hark.Result, error) {
			done <- steps(ctx, c, quota)
			<-t.Context().Done()
			return hark.Result{}, nil
		},
	}))

	rig.WantEqual(t, strings.Join(<-done, " "),
		"<nil> refused <nil> <nil> <nil> <nil> refused <nil> Conflict <nil> <nil> Conflict")
}
