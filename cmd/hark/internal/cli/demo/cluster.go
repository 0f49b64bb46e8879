package demo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

// cluster is the API server of the demo, with its clients.
type cluster struct {
	server     *harktest.Server
	kubeconfig string // path
	client     *kube.Client
	api        kubernetes.Interface
	delay      time.Duration // of the simulated kubelet and controllers
	printed    printedVersions
}

// startCluster starts the server, writes its kubeconfig and connects to it.
func startCluster(o Options) (*cluster, error) {
	s := &cluster{delay: o.Pause}
	if err := s.open(); err != nil {
		return nil, errors.Join(fmt.Errorf("demo: %w", err), s.close())
	}
	return s, nil
}

func (s *cluster) open() (err error) {
	if s.server, err = harktest.New(harktest.Options{Token: rand.Text(), TrackManagedFields: true}); err != nil {
		return err
	}
	file, err := os.CreateTemp("", "hark-demo-*.kubeconfig")
	if err != nil {
		return &FolderError{Folder: os.TempDir(), Err: err}
	}
	s.kubeconfig = file.Name()
	if err := errors.Join(file.Close(), s.server.WriteKubeconfig(s.kubeconfig)); err != nil {
		return &FolderError{Folder: os.TempDir(), Err: err}
	}
	if s.client, err = kube.New(s.server.Config(), kube.Options{}); err != nil {
		return err
	}
	s.api, err = kubernetes.NewForConfigAndClient(s.client.Config(), s.client.HTTP())
	return err
}

// FolderError is returned when the kubeconfig cannot be written to the folder for
// temporary files.
type FolderError struct {
	Folder string
	Err    error
}

// Error implements error.
func (e *FolderError) Error() string { return "kubeconfig: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *FolderError) Unwrap() error { return e.Err }

// simulate simulates a scheduler, a kubelet and the controllers of Deployments,
// slowly enough for people to follow.
func (s *cluster) simulate(ctx context.Context) error {
	return s.server.RunStory(ctx, harktest.StoryOptions{
		ScheduleDelay: s.delay / 2,
		StartDelay:    s.delay + s.delay/2,
		StopDelay:     s.delay,
		// A pod is shown before it gets a node, and a Deployment before its pods are
		// created.
		BeforeReaction: func(ctx context.Context, resource schema.GroupVersionResource, object metav1.Object) {
			version, err := strconv.ParseUint(object.GetResourceVersion(), 10, 64)
			if err == nil && object.GetNamespace() == namespace {
				s.printed.wait(ctx, resource, version)
			}
		},
	})
}

// close ends the server and removes its kubeconfig.
func (s *cluster) close() error {
	if s.client != nil {
		s.client.CloseIdle()
	}
	if s.server == nil {
		return nil
	}
	s.server.Close()
	if s.kubeconfig == "" {
		return nil
	}
	if err := os.Remove(s.kubeconfig); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
