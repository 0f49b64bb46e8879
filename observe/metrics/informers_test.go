package metrics_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
)

const configMaps = `{informer="configmaps in all namespaces (v1)"} `

// startManager starts a server with some ConfigMaps, and a Manager that reaches it
// under a name. Its two controllers share their informer.
func startManager(
	t *testing.T, host string, objects int, observers ...observe.Observer,
) (server *harktest.Server, stop func() error) {
	server = harktest.StartWith(t, harktest.Options{InMemory: true})
	config := server.Config()
	config.Host = "http://" + host
	manager := hark.NewManager(rig.Connect(t, config), hark.ManagerOptions{Observers: observers})
	newController(manager, host+"-a")
	newController(manager, host+"-b")
	stop = rig.Start(t, manager)
	synctest.Sleep(time.Second)

	for n := range objects {
		rig.Must(t, server.Create(t.Context(), &corev1.ConfigMap{Namespace: "default", Name: fmt.Sprint("c", n)}))
	}
	synctest.Sleep(time.Second)
	return server, stop
}

func wantInState(t *testing.T, board *dash.Dashboard, parts ...string) {
	t.Helper()
	response := httptest.NewRecorder()
	board.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost/api/state", nil))
	for _, part := range parts {
		if !strings.Contains(response.Body.String(), part) {
			t.Errorf("the dashboard lacks %s:\n%s", part, response.Body)
		}
	}
}

func TestObservers_tellTheManagersOfTwoClustersApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, registry := newCollector(t)
		board := dash.New(dash.Options{})
		startManager(t, "east", 1, collector, board)
		west, stopWest := startManager(t, "west", 2, collector, board)
		west.GoDown()
		synctest.Sleep(time.Minute)

		expect(t, registry, "hark_informer_objects", "hark_informer_objects"+configMaps+"3")
		expect(t, registry, "hark_cluster_objects",
			`hark_cluster_objects{host="east"} 1`, `hark_cluster_objects{host="west"} 2`)
		expect(t, registry, "hark_cluster_stale_informers",
			`hark_cluster_stale_informers{host="east"} 0`, `hark_cluster_stale_informers{host="west"} 1`)
		expect(t, registry, "hark_cluster_failing_informers",
			`hark_cluster_failing_informers{host="east"} 0`, `hark_cluster_failing_informers{host="west"} 1`)
		wantInState(t, board, `"objects":3`,
			`[{"code":"unreachable","host":"west","informer":"configmaps","controllers":["west-a","west-b"]`)

		stopWest()
		synctest.Wait()
		expect(t, registry, "hark_informer_events_total", "hark_informer_events_total"+configMaps+"3")
		expect(t, registry, "hark_informer_stale", "hark_informer_stale"+configMaps+"0")
		expect(t, registry, "hark_cluster_objects")
	})
}

// Behind a tunnel, different clusters may have one address too.
func TestObservers_addUpTheManagersOfOneAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, registry := newCollector(t)
		board := dash.New(dash.Options{})
		startManager(t, "tunnel", 1, collector, board)
		second, _ := startManager(t, "tunnel", 2, collector, board)
		second.GoDown()
		synctest.Sleep(time.Minute)

		expect(t, registry, "hark_informer_objects", "hark_informer_objects"+configMaps+"3")
		expect(t, registry, "hark_informer_stale", "hark_informer_stale"+configMaps+"1")
		expect(t, registry, "hark_cluster_objects")
		wantInState(t, board, `"objects":3`, `[{"code":"unreachable","informer":"configmaps"`)
	})
}
