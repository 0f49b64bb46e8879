package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

// runControllerProcess is one process of the controller. It runs every key again and again, and writes a
// line for each run: the key, the start and the end. Its arguments are the name of the
// Lease and the number of shards.
func runControllerProcess(ctx context.Context, args []string) error {
	if len(args) != 2 {
		return fmt.Errorf("work needs a Lease and a number of shards, not %q", args)
	}
	shards, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	kubeconfig, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return err
	}
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return err
	}
	quiet := slog.New(slog.DiscardHandler)
	elector, err := replicas.New(client, replicas.Options{Name: args[0], Shards: shards, Logger: quiet})
	if err != nil {
		return err
	}
	return hark.New(client, hark.Options[corev1.ConfigMap]{
		Namespaces: []string{"default"},
		Workers:    workers,
		Replicas:   elector,
		Logger:     quiet,
		ReadOnly:   true,
		Reconcile: func(ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			start := time.Now()
			select {
			case <-time.After(wait):
			case <-ctx.Done():
			}
			_, err := fmt.Printf("%s %d %d\n", k, start.UnixNano(), time.Now().UnixNano())
			return hark.Result{RequeueAfter: time.Nanosecond}, err
		},
	}).Run(ctx)
}
