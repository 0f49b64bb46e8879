package authorship_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// sendFunc sends a request in a reconcile. other is a second server.
type sendFunc func(ctx context.Context, w, other rig.Rig) error

func TestController_warnsOnceOfWritesThatItCannotSee(t *testing.T) {
	apiOf := func(config *rest.Config) corev1client.SecretInterface {
		return kubernetes.NewForConfigOrDie(config).CoreV1().Secrets("default")
	}
	create := func(ctx context.Context, config *rest.Config) error {
		s := &corev1.Secret{GenerateName: "s-"}
		return rig.ErrorOf(apiOf(config).Create(ctx, s, metav1.CreateOptions{}))
	}
	read := func(ctx context.Context, config *rest.Config) error {
		resource := corev1.SchemeGroupVersion.WithResource("configmaps")
		untyped := dynamic.NewForConfigOrDie(config).Resource(resource).Namespace("default")
		return errors.Join(
			rig.ErrorOf(apiOf(config).List(ctx, metav1.ListOptions{})),
			rig.ErrorOf(untyped.Get(ctx, "m0", metav1.GetOptions{})),
		)
	}

	for name, test := range map[string]struct {
		send     sendFunc
		warnings int
	}{
		"another client writes": {func(ctx context.Context, w, _ rig.Rig) error {
			return create(ctx, w.Config())
		}, 1},
		"another client deletes": {func(ctx context.Context, w, _ rig.Rig) error {
			return apiOf(w.Config()).DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{})
		}, 1},
		"both clients write": {func(ctx context.Context, w, _ rig.Rig) error {
			return errors.Join(create(ctx, w.Client.Config()), create(ctx, w.Config()))
		}, 1},
		"the right client writes": {func(ctx context.Context, w, _ rig.Rig) error {
			return create(ctx, w.Client.Config())
		}, 0},
		"another client reads": {func(ctx context.Context, w, _ rig.Rig) error {
			return read(ctx, w.Config())
		}, 0},
		"a POST to another host": {func(ctx context.Context, w, other rig.Rig) error {
			config := other.Config()
			config.Host = strings.Replace(config.Host, "://", "://other.", 1)
			config.Insecure = config.CAData != nil // the certificate is not for that name
			config.CAData = nil
			return errors.Join(read(ctx, w.Config()), create(ctx, config))
		}, 0},
	} {
		for _, protocol := range []string{"HTTP/1.1", "HTTP/2.0"} {
			t.Run(name+" by "+protocol, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					rig.WantEqual(t, countWarnings(t, protocol, test.send), test.warnings)
				})
			})
		}
	}
}

// countWarnings returns the number of warnings after five reconciles.
func countWarnings(t *testing.T, protocol string, send sendFunc) int {
	o := harktest.Options{InMemory: true, TLS: protocol == "HTTP/2.0"}
	w, other := rig.NewWith(t, o), rig.NewWith(t, o)
	response, err := w.Client.HTTP().Get(w.URL() + "/version")
	rig.Must(t, err)
	rig.Must(t, response.Body.Close())
	rig.WantEqual(t, response.Proto, protocol)

	rig.CreateMany(t, w, "default", "m", 5)

	var log rig.Starts
	c := hark.New(rig.LoggingManager(w, log.Logger()), hark.Options[corev1.ConfigMap]{
		Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
		Reconcile: func(
			ctx context.Context, _ *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			if err := send(ctx, w, other); err != nil {
				t.Error(err)
			}
			return hark.Result{}, nil
		},
	})

	rig.Start(t, c)
	rig.Settle(time.Minute)
	return len(log.Logged("not made from kube.Client.Config"))
}
