package controller_test

// These tests have many watches on one client. suites/virtual/outage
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
	"github.com/gocampus/hark/informer"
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
		lists := rig.CountMapRequests(w, isListRequest)
		if lists != 20 || strings.Contains(log.String(), "watch failed") {
			t.Errorf("%d lists, want 20 and no failure:\n%s", lists, log)
		}
	})
}

// A new leader lists small kinds again. That takes a minute here, but it does not
// stall, so it is no reason to hand the Lease to a replica that is just as slow.
func TestLeader_keepsItsLeaseWhileItsListsQueueInTheRateLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.NewWith(t, harktest.Options{InMemory: true, NoStreamingLists: true})
		for range 2 {
			config := w.Config()
			config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(0.1, 1)
			w.Client = rig.Connect(t, config)
			manager := rig.ElectedManager(t, w, informer.NamedNamespaces("default"))
			rig.Start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
				Reconcile: rig.DoNothing,
				Watches: []hark.Watch{
					hark.Owns[corev1.Secret](), hark.Owns[corev1.Pod](), hark.Owns[corev1.Service](),
					hark.Owns[corev1.ServiceAccount](), hark.Owns[corev1.PersistentVolumeClaim](),
				},
			}))
		}
		rig.Settle(5 * time.Minute)

		// Each replica lists at its start, and only one becomes the leader.
		rig.WantEqual(t, rig.CountMapRequests(w, isListRequest), 3)
	})
}

func isListRequest(r harktest.Request) bool { return r.Verb == "list" }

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
