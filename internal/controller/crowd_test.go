package controller_test

// These tests have many watches on one client. controllerruntime/internal/outage
// compares such programs with their peers.

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// startInNamespaces starts an idle controller in the namespaces team-0, team-1
// and so on, and returns its log.
func startInNamespaces(t *testing.T, w rig.Rig, count int) *logtest.Buffer {
	var namespaces []string
	for n := range count {
		namespaces = append(namespaces, fmt.Sprint("team-", n))
	}

	log := new(logtest.Buffer)
	manager := rig.LoggingManager(w, log.Logger(), namespaces...)
	rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing}))
	return log
}

func TestLists_doNotTimeOutInTheRateLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.NewWith(t, harktest.Options{InMemory: true, NoStreamingLists: true})
		config := w.Config()
		config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(0.02, 1)
		w.Client = rig.Connect(t, config)

		log := startInNamespaces(t, w, 20)
		rig.Settle(1000 * time.Second)
		lists := rig.CountMapRequests(w, func(r harktest.Request) bool { return r.Verb == "list" })
		if lists != 20 || strings.Contains(log.String(), "watch failed") {
			t.Errorf("%d lists, want 20 and no failure:\n%s", lists, log)
		}
	})
}

func TestLog_isShortForAnOutageButNamesEachLastingFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		log := startInNamespaces(t, w, 25)
		rig.Settle(time.Minute)

		breakWatches(w, harktest.Fault{Code: 503})
		rig.Settle(5 * time.Second)
		rig.WantEqual(t, strings.Count(log.String(), "watch failed"), 10)
		rig.WantEqual(t, strings.Count(log.String(), "too many watches"), 1)

		rig.Settle(10 * time.Minute)
		rig.WantEqual(t, strings.Count(log.String(), "cache is stale"), 25)
	})
}
