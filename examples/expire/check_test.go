package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

func TestRun_survivesFaults(t *testing.T) {
	harktest.Check(t, harktest.Scenario{
		Controller: likeHarkRun(filepath.Join(t.TempDir(), "result")),
		Steps:      []harktest.Step{expireIn(30 * time.Second), expireIn(24 * time.Hour), expireIn(5 * time.Second)},
	})
}

// expireIn returns a step that changes or creates a ConfigMap, as kubectl apply does.
func expireIn(d time.Duration) harktest.Step {
	return harktest.Step{Name: "expire in " + d.String(), Do: func(ctx context.Context, s *harktest.Server) error {
		session := &corev1.ConfigMap{Namespace: "default", Name: "session"}
		annotate := func() { session.Annotations = map[string]string{annotation: time.Now().Add(d).Format(time.RFC3339)} }
		if err := s.Change(ctx, session, annotate); !apierrors.IsNotFound(err) {
			return err
		}
		annotate()
		return s.Create(ctx, session)
	}}
}

// likeHarkRun returns a controller that calls run as "hark run" calls the program. A child process would have no virtual time.
func likeHarkRun(resultFile string) func(context.Context, *rest.Config) error {
	return func(ctx context.Context, config *rest.Config) error {
		client, err := kube.New(config, kube.Options{})
		if err != nil {
			return err
		}
		loadConfig := func() (*rest.Config, error) { return config, nil }
		reconcile := func(ctx context.Context, _ *hark.Cache, _ hark.Key, object *corev1.ConfigMap) (hark.Result, error) {
			if object != nil {
				object.Kind = "ConfigMap" // a typed object has none
			}
			request, err := json.Marshal(map[string]any{"object": object})
			if err != nil {
				return hark.Result{}, err
			}
			if err := os.WriteFile(resultFile, []byte("{}"), 0o600); err != nil {
				return hark.Result{}, err
			}
			if err := run(ctx, bytes.NewReader(request), resultFile, loadConfig); err != nil {
				return hark.Result{}, err
			}
			return readResult(resultFile)
		}
		manager := hark.NewManager(client, hark.ManagerOptions{})
		hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: reconcile})
		return manager.Run(ctx)
	}
}

func readResult(file string) (hark.Result, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return hark.Result{}, err
	}
	var answer struct{ RequeueAfter metav1.Duration }
	err = json.Unmarshal(text, &answer)
	return hark.Result{RequeueAfter: answer.RequeueAfter.Duration}, err
}
