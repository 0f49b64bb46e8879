package main

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

// counter counts the requests that create or delete.
type counter struct {
	next             http.RoundTripper
	creates, deletes *atomic.Int32
}

func (c counter) RoundTrip(r *http.Request) (*http.Response, error) {
	switch r.Method {
	case http.MethodPost:
		c.creates.Add(1)
	case http.MethodDelete:
		c.deletes.Add(1)
	}
	return c.next.RoundTrip(r)
}

func TestRun_sendsOnlyTheNeededWritesUnderALateWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in virtual time
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		server.Inject(harktest.Fault{Resource: "pods", EventDelay: 5 * time.Second})
		var creates, deletes atomic.Int32
		config := server.Config()
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return counter{next, &creates, &deletes} })
		client, err := kube.New(config, kube.Options{})
		must(t, err)
		ctx := t.Context()
		go func() {
			if err := run(ctx, client); err != nil {
				t.Error(err)
			}
		}()

		owner := &corev1.ConfigMap{
			Namespace: "default", Name: "web", Labels: map[string]string{"podset": ""},
			Data: map[string]string{"image": "nginx", "replicas": "0"},
		}
		must(t, server.Create(ctx, owner))
		for _, step := range []struct{ replicas, creates, deletes int32 }{{10, 10, 0}, {5, 0, 5}, {10, 5, 0}} {
			for i := range 8 { // each change of the owner causes a reconcile, most of them before the pods' events
				must(t, server.Change(ctx, owner, func() {
					owner.Data["replicas"] = strconv.Itoa(int(step.replicas))
					owner.Data["note"] = strconv.Itoa(i)
				}))
				time.Sleep(time.Second)
			}
			time.Sleep(time.Minute)
			pods, err := harktest.List[*corev1.Pod](server, "default")
			must(t, err)
			got := step
			got.replicas = int32(len(pods))
			got.creates = creates.Swap(0)
			got.deletes = deletes.Swap(0)
			if got != step {
				t.Fatalf("%+v; want %+v", got, step)
			}
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
