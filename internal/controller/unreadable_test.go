package controller_test

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// eraseName removes the name of the ConfigMap "nameless" from responses in JSON.
func eraseName(next http.RoundTripper, request *http.Request) (*http.Response, error) {
	response, err := next.RoundTrip(request)
	if err == nil && strings.HasSuffix(request.URL.Path, "/configmaps") {
		response.Body = &namelessBody{Closer: response.Body, lines: bufio.NewReader(response.Body)}
	}
	return response, err
}

type namelessBody struct {
	io.Closer
	lines  *bufio.Reader
	unread bytes.Buffer
}

func (b *namelessBody) Read(p []byte) (int, error) {
	if b.unread.Len() == 0 {
		line, err := b.lines.ReadString('\n')
		if line == "" {
			return 0, err
		}
		b.unread.WriteString(strings.ReplaceAll(line, `"name":"nameless"`, `"none":"nameless"`))
	}
	return b.unread.Read(p)
}

func TestTerm_beginsDespiteAnUnreadableObject(t *testing.T) {
	for name, elected := range map[string]bool{"alone": false, "with replicas": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
				rig.Must(t, w.Create(t.Context(), rig.ConfigMap("nameless")))
				w = w.Through(eraseName)

				var reconciles atomic.Int32
				options := hark.Options[unstructured.Unstructured]{
					GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap"),
					Reconcile: func(
						_ context.Context, _ *hark.Cache, k hark.Key, _ *unstructured.Unstructured,
					) (hark.Result, error) {
						switch k.Name {
						case "a":
							reconciles.Add(1)
						case "nameless":
							t.Error("the object without a name was read")
						}
						return hark.Result{}, nil
					},
				}

				shared := hark.ManagerOptions{
					Namespaces: informer.NamedNamespaces("default"),
					Logger:     rig.Quiet,
				}
				if elected {
					elector, err := replicas.New(w.Client, replicas.Options{
						Namespace: "default", Name: "x", Logger: rig.Quiet,
					})
					rig.Must(t, err)
					shared.Replicas = elector
				}
				rig.Start(t, hark.New(hark.NewManager(w.Client, shared), options))

				rig.Settle(2 * time.Second)
				if reconciles.Load() == 0 {
					t.Error("the readable object was not reconciled")
				}
			})
		})
	}
}
