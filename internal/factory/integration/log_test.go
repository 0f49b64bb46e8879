package integration

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestShared_logsTheRelistForAWriteToAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := harktest.StartWith(t, harktest.Options{InMemory: true, StartVersion: 1e6})
		there := must.Get(rest.TransportFor(other.Config()))
		r := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPost {
				next = there
			}
			return next.RoundTrip(r)
		})

		var log logtest.Buffer
		manager := rig.LoggingManager(r, log.Logger())
		hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
		rig.Start(t, manager)
		rig.Settle(time.Second)

		api := r.Clientset().CoreV1().ConfigMaps("default")
		must.Get(api.Create(t.Context(), rig.ConfigMap("a"), metav1.CreateOptions{}))
		rig.Settle(time.Hour)
		rig.WantEqual(t, strings.Count(log.String(), "another cluster"), 1)
	})
}
