package root

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
)

// outputEvent has the fields of a JSON line that tests check.
type outputEvent struct {
	Type, Cause, Name, ResourceVersion string
	Object                             struct {
		Metadata struct{ UID string }
	}
}

// events parses standard output as JSON lines.
func (l *live) events() []outputEvent {
	l.t.Helper()
	var out []outputEvent
	for line := range strings.Lines(l.out.String()) {
		if !strings.HasSuffix(line, "\n") {
			break // the line is incomplete
		}
		var e outputEvent
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			l.t.Fatalf("%v in %s", err, line)
		}
		out = append(out, e)
	}
	return out
}

// short describes events, such as "ADDED a, MODIFIED a".
func short(events []outputEvent) string {
	var out []string
	for _, e := range events {
		out = append(out, e.Type+" "+e.Name)
	}
	return strings.Join(out, ", ")
}

// disturbances has the ways in which a connection to the server can go wrong.
var disturbances = map[string]func(*cluster){
	"the server restarts": func(c *cluster) {
		c.Restart(harktest.RestartOptions{})
	},
	"the server restarts without history": func(c *cluster) {
		c.Restart(harktest.RestartOptions{Forget: true})
	},
	"nothing else goes wrong": func(*cluster) {},
	"the watch is cut in a frame": func(c *cluster) {
		c.nextWatch(harktest.Fault{CutEvent: true})
	},
	"the watch repeats events": func(c *cluster) {
		c.nextWatch(harktest.Fault{DoubleEvents: 3})
	},
	"the watch replays old events": func(c *cluster) {
		c.nextWatch(harktest.Fault{AfterEvents: 2, ReplayEvents: 2})
	},
	"410 as an event": func(c *cluster) {
		c.nextWatch(harktest.Fault{Code: 410, EventError: true})
	},
	"410 as an answer": func(c *cluster) {
		c.nextWatch(harktest.Fault{Code: 410})
	},
	"429 with a wish": func(c *cluster) {
		c.nextWatch(harktest.Fault{Code: 429, RetryAfter: time.Second})
	},
}

// nextWatch closes the watches and injects a fault into the next watch of pods.
func (c *cluster) nextWatch(f harktest.Fault) {
	f.Verb, f.Resource, f.Times = "watch", "pods", 1
	c.Inject(f)
	c.CloseWatches()
}

func TestWatch_neitherLosesNorRepeatsEventsAfterADisconnection(t *testing.T) {
	for name, disturb := range disturbances {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			hark := c.watch("pods", "-o", "json")
			c.createPod("kept")
			c.createPod("gone")
			hark.until(hark.out, "both pods", func(string) bool { return len(hark.events()) == 2 })

			up := c.GoDown()

			// Wait for this message now, before other messages can follow.
			hark.says("Pod: connection lost, reconnecting: ")

			c.setPhase("kept", corev1.PodRunning)
			c.deletePod("gone")
			c.createPod("new")
			disturb(c)
			c.do(up())

			hark.prints(`"name":"new"`)
			c.setPhase("new", corev1.PodRunning)
			hark.until(hark.out, "six events", func(string) bool { return len(hark.events()) >= 6 })
			c.createPod("last")
			hark.prints(`"name":"last"`)
			hark.says("Pod: reconnected")
			hark.interrupt()

			counts := map[string]int{}
			for _, e := range hark.events() {
				counts[e.Type+" "+e.Name]++
			}
			want := map[string]int{
				"ADDED kept": 1, "ADDED gone": 1, "MODIFIED kept": 1, "DELETED gone": 1,
				"ADDED new": 1, "MODIFIED new": 1, "ADDED last": 1,
			}
			if d := cmp.Diff(want, counts); d != "" {
				t.Errorf("-want +got:\n%s\nin %s", d, short(hark.events()))
			}
		})
	}
}

func TestWatch_followsARenewedKubeconfig(t *testing.T) {
	path := filepath.Join(home(t), "config")
	first, err := harktest.New(harktest.Options{Token: "first"})
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	if err := first.WriteKubeconfig(path); err != nil {
		t.Fatal(err)
	}
	hark := start(t, nil, "hark", "watch", "configmaps", "--kubeconfig", path).listens(1)

	// Another server takes over the address, and accepts only a new token.
	first.Close()
	second := harktest.StartWith(t, harktest.Options{
		Token: "second",
		Addr:  strings.TrimPrefix(first.URL(), "https://"),
	})
	if err := second.WriteKubeconfig(path); err != nil {
		t.Fatal(err)
	}

	late := &corev1.ConfigMap{Namespace: "default", Name: "late"}
	if err := second.Create(t.Context(), late); err != nil {
		t.Fatal(err)
	}
	hark.prints("late")
}

func TestWatch_reportsAnOutageOnceForAllNamespaces(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods", "-n", "default,kube-system,kube-public")

	// The first pod may be part of a list, but the second shows that it has ended.
	for _, name := range []string{"first", "second"} {
		for _, namespace := range []string{"default", "kube-system", "kube-public"} {
			p := pod(name)
			p.Namespace = namespace
			c.do(c.Create(t.Context(), p))
			hark.prints(namespace + "/" + name)
		}
	}

	up := c.GoDown()
	hark.says("connection lost")
	c.do(up())
	hark.says("reconnected")
	hark.interrupt()

	if notices := hark.err.String(); strings.Count(notices, "connection lost") != 1 {
		t.Errorf("want one notice of the outage:\n%s", notices)
	}
}
