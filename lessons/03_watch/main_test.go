package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/lessons/internal/cluster"
)

func TestConfig_explainsAMissingClusterOrNamespace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	t.Setenv("KUBECONFIG", path)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	if _, err := cluster.Config(t.Context(), "default"); !strings.HasPrefix(fmt.Sprint(err), "找不到集群") {
		t.Errorf("without a kubeconfig: %v", err)
	}
	server := harktest.Start(t)
	must(t, server.WriteKubeconfig(path))
	server.Inject(harktest.Fault{Resource: "namespaces", Name: "forbidden", Code: 403})
	defer log.SetOutput(os.Stderr)
	for namespace, want := range map[string]bool{"default": false, "forbidden": false, "nosuch": true} {
		var logged strings.Builder
		log.SetOutput(&logged)
		_, err := cluster.Config(t.Context(), namespace)
		if err != nil || strings.Contains(logged.String(), "不存在") != want {
			t.Errorf("%s: logged %q, error %v; want a warning: %t", namespace, &logged, err, want)
		}
	}
}

func TestConfig_namesAStoppedCluster(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	t.Setenv("KUBECONFIG", path)
	server, err := harktest.New(harktest.Options{})
	must(t, err)
	must(t, server.WriteKubeconfig(path))
	address := server.Config().Host
	server.Close()
	_, err = cluster.Config(t.Context(), "default")
	if !strings.HasPrefix(fmt.Sprint(err), "连不上集群 "+address) {
		t.Errorf("got %v; want an error that names %s", err, address)
	}
}
