package conformance

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/suites/real/cluster"
)

// tenants creates namespaces and RBAC permissions for one test.
type tenants struct {
	t   *testing.T
	api *kubernetes.Clientset
}

func (s tenants) check(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// create makes a namespace with a ConfigMap.
func (s tenants) create(name string) {
	ctx := s.t.Context()
	s.check(s.api.CoreV1().Namespaces().Create(ctx,
		&corev1.Namespace{Name: name}, metav1.CreateOptions{}))
	s.check(s.api.CoreV1().ConfigMaps(name).Create(ctx,
		&corev1.ConfigMap{Name: "a"}, metav1.CreateOptions{}))
}

func (s tenants) label(name, user string) {
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{"for":%q}}}`, user)
	s.check(s.api.CoreV1().Namespaces().
		Patch(s.t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}))
}

// allow lets a user read a resource in a namespace, or in all namespaces if
// namespace is empty.
func (s tenants) allow(user, resource, namespace string) {
	ctx, rbac := s.t.Context(), s.api.RbacV1()
	name := metav1.ObjectMeta{Name: user + "-" + resource + "-in" + namespace}
	rules := []rbacv1.PolicyRule{{
		APIGroups: []string{""}, Resources: []string{resource}, Verbs: []string{"list", "watch"},
	}}
	s.check(rbac.ClusterRoles().Create(ctx,
		&rbacv1.ClusterRole{ObjectMeta: name, Rules: rules}, metav1.CreateOptions{}))

	subjects := []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: user}}
	role := rbacv1.RoleRef{Kind: "ClusterRole", Name: name.Name}
	if namespace == "" {
		s.check(rbac.ClusterRoleBindings().Create(ctx,
			&rbacv1.ClusterRoleBinding{ObjectMeta: name, Subjects: subjects, RoleRef: role},
			metav1.CreateOptions{}))
		return
	}
	s.check(rbac.RoleBindings(namespace).Create(ctx,
		&rbacv1.RoleBinding{ObjectMeta: name, Subjects: subjects, RoleRef: role},
		metav1.CreateOptions{}))
}

// run starts a controller for the namespaces of a user. await waits for a
// reconcile in the given namespace.
func (s tenants) run(
	c *cluster.Cluster, user string,
) (controller *hark.Controller[corev1.ConfigMap], await func(namespace string)) {
	kubeconfig, err := c.Kubeconfig(user)
	s.check(nil, err)
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	s.check(nil, err)
	client, err := kube.New(config, kube.Options{})
	s.check(nil, err)

	var reconciled sync.Map
	manager := hark.NewManager(client, hark.ManagerOptions{
		Namespaces: informer.LabeledNamespaces("for=" + user), Logger: slog.New(slog.DiscardHandler),
	})
	controller = hark.New(manager, hark.Options[corev1.ConfigMap]{
		FieldSelector: "metadata.name=a",
		Reconcile: func(
			_ context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
		) (hark.Result, error) {
			if m == nil {
				s.t.Errorf("%s is given as gone", k)
			}
			reconciled.Store(k.Namespace, true)
			return hark.Result{}, nil
		},
	})

	var running sync.WaitGroup
	running.Go(func() { _ = manager.Run(s.t.Context()) })
	s.t.Cleanup(running.Wait)

	return controller, func(namespace string) {
		s.t.Helper()
		for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(5 * time.Millisecond) {
			if _, found := reconciled.LoadAndDelete(namespace); found {
				s.t.Logf("%s after %v", namespace, time.Since(start))
				return
			}
		}
		s.t.Fatalf("%s is not reconciled: %+v",
			namespace, opaque.Unwrap(controller).Status().Informers)
	}
}

func TestScope_followsLabelsOnARealServer(t *testing.T) {
	const many = 20
	c := cluster.Start(t, cluster.Options{})
	admin := c.Config()
	admin.QPS = -1

	for user, wantWatches := range map[string]int{"wide": 1, "roles": many + 1} {
		t.Run(user, func(t *testing.T) {
			s := tenants{t, kubernetes.NewForConfigOrDie(admin)}
			s.allow(user, "namespaces", "")
			if user == "wide" {
				s.allow(user, "configmaps", "")
			}
			for n := range many {
				name := fmt.Sprint(user, "-", n)
				s.create(name)
				s.allow(user, "configmaps", name)
				s.label(name, user)
			}

			controller, await := s.run(c, user)
			await(fmt.Sprint(user, "-", many-1))

			late := user + "-late"
			s.create(late)
			s.label(late, user)
			s.allow(user, "configmaps", late)
			await(late)
			status := opaque.Unwrap(controller).Status().Informers[0]
			hasNeedlessRelists := user == "wide" && status.Reflector.Counts.Relists > 0
			if len(status.Watches) != wantWatches || hasNeedlessRelists {
				t.Errorf("%d watches and %d relists; want %d and none",
					len(status.Watches), status.Reflector.Counts.Relists, wantWatches)
			}

			s.label(late, "nobody")
			start := time.Now()
			for opaque.Unwrap(controller).Status().Informers[0].Objects != many {
				if time.Since(start) > time.Minute {
					t.Fatal("the object of the namespace stays")
				}
				time.Sleep(5 * time.Millisecond)
			}

			s.label(late, user)
			await(late)
		})
	}
}
