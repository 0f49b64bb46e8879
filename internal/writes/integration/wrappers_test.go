package integration

import (
	"encoding/json"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// A wrapper turns the deletion into a dry run, so the cache must keep the
// object.
func TestOwnWrites_areSeenBelowTheWrappersOfTheConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		config := w.Config()
		config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodDelete {
				r = r.Clone(r.Context())
				r.URL.RawQuery = "dryRun=All"
				r.Body = http.NoBody
				r.ContentLength = 0
			}
			return next.RoundTrip(r)
		}))
		w.Client = rig.Connect(t, config)

		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
		rig.Start(t, c)
		rig.Settle(time.Second)

		api := w.Clientset().CoreV1().ConfigMaps("default")
		rig.Must(t, api.Delete(t.Context(), "a", metav1.DeleteOptions{}))
		rig.Must(t, rig.ErrorOf(hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), rig.KeyA)))
	})
}

func TestOwnWrites_logOnceThatAWrapperChangesTheAddress(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*url.URL)
		want   int
	}{
		"nothing": {func(*url.URL) {}, 0},
		"host":    {func(u *url.URL) { u.Host = "other.test" }, 1},
		"path":    {func(u *url.URL) { u.Path = "/clusters/other" + u.Path }, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			config := w.Config()
			config.Wrap(flaky.Intercept(func(
				next http.RoundTripper, r *http.Request,
			) (*http.Response, error) {
				r = r.Clone(r.Context())
				test.change(r.URL)
				return next.RoundTrip(r)
			}))
			w.Client = rig.Connect(t, config)

			var s rig.Starts
			ctx := logr.NewContextWithSlogLogger(t.Context(), s.Logger())
			for range 2 {
				_, _ = w.Clientset().CoreV1().Pods("").List(ctx, metav1.ListOptions{}) // It may fail.
			}
			if lines := s.Logged("another address"); len(lines) != test.want {
				t.Errorf("%s: the log has %q; want %d lines", name, lines, test.want)
			}
		})
	}
}

// If two deletions race, the API server answers the loser with a terminating
// object that has the resourceVersion from before both.
func TestOwnWrites_showADeletionThatHasLostARace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := rig.New(t)
		rig.CreatePod(t, other, "default", "a")
		pods := other.Clientset().CoreV1().Pods("default")
		answer, err := pods.Get(t.Context(), "a", metav1.GetOptions{})
		rig.Must(t, err)
		answer.DeletionTimestamp = new(metav1.Now())
		answer.DeletionGracePeriodSeconds = new(int64(30))
		body, err := json.Marshal(answer)
		rig.Must(t, err)

		w := other.Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodDelete {
				return flaky.Respond(r, http.StatusOK, string(body)), nil
			}
			return next.RoundTrip(r)
		})
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{hark.Owns[corev1.Pod]()},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)
		w.Inject(lateWatch("pods", time.Hour))

		rig.Must(t, pods.Delete(t.Context(), "a", metav1.DeleteOptions{}))
		rig.Must(t, w.Clientset().CoreV1().Pods("default").Delete(t.Context(), "a", metav1.DeleteOptions{}))
		pod, err := hark.Get[corev1.Pod](t.Context(), c.Cache(), rig.KeyA)
		if err != nil || pod.DeletionTimestamp == nil {
			t.Errorf("Get returned no terminating Pod, and the error %v", err)
		}
	})
}
