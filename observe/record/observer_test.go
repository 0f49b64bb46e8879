package record

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
)

func TestRecorder_recordsASharedInformerOnceAndToItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		const objects = 1000
		for i := range objects {
			if err := server.Create(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: fmt.Sprint("s", i)}}); err != nil {
				t.Fatal(err)
			}
		}
		client, r := must(kube.New(server.Config(), kube.Options{}))(t), must(New(io.Discard, Options{}))(t)
		named := func(name string) hark.Runnable {
			return hark.New(client, hark.Options[corev1.Secret]{
				Name: name, Observers: []observe.Observer{r}, Logger: slog.New(slog.DiscardHandler),
				Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Secret) (hark.Result, error) {
					return hark.Result{}, nil
				},
			})
		}
		a, b := named("a"), named("b")
		ctx, stop := context.WithCancel(t.Context())
		go func() {
			<-a.Synced()
			<-b.Synced()
			stop()
		}()
		if err := hark.Run(ctx, a, b); err != nil {
			t.Fatal(err)
		}
		if err := r.Close(); err != nil || r.Stats().Events != objects {
			t.Errorf("%d events, %v; want %d", r.Stats().Events, err, objects)
		}
	})
}
