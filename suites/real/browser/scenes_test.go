package browser

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// object is a JSON object as package dash sends it.
type object = map[string]any

// scene has fixed responses of a program, for states that are rare in a live one.
type scene struct {
	state     object // without time
	keys      []object
	key       object // the response for each key: its runs, steps and object
	informers []object
}

const token = "let-me-in"

// server serves the page's files and a scene.
type server struct {
	*httptest.Server
	scene scene

	mu       sync.Mutex
	silent   bool     // events stop
	streams  int      // open event streams
	requeued []string // ids
	refusal  string   // why no key is requeued, unless it is ""

	listFault http.HandlerFunc // answers in place of list, unless it is nil
}

func serve(t *testing.T, s scene) *server {
	t.Helper()
	srv := &server{scene: s}
	mux := http.NewServeMux()
	files := http.FileServerFS(os.DirFS("../../../internal/dash/page"))
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy",
			"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "+
				"connect-src 'self'; base-uri 'none'; form-action 'none'")
		w.Header().Set("Cache-Control", "no-store")
		files.ServeHTTP(w, r)
	})

	mux.HandleFunc("GET /api/events", srv.events)
	mux.HandleFunc("GET /api/keys", srv.list)
	mux.HandleFunc("GET /api/keys/{id...}", srv.one)
	mux.HandleFunc("GET /api/informers", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, object{"time": at(0), "informers": srv.scene.informers})
	})
	mux.HandleFunc("POST /api/requeue", srv.requeue)

	srv.Server = httptest.NewServer(mux)
	t.Cleanup(func() {
		srv.CloseClientConnections()
		srv.Close()
	})
	return srv
}

func answer(w http.ResponseWriter, body any) {
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(body)
}

func refuse(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(object{"error": message})
}

// change changes the server's state while it runs.
func (s *server) change(how func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	how()
}

func (s *server) events(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	fmt.Fprint(w, "retry: 2000\n\n")
	s.change(func() { s.streams++ })
	defer s.change(func() { s.streams-- })

	for {
		state := object{"schema": "hark.dash/v1", "time": at(0)}
		s.mu.Lock()
		silent := s.silent
		maps.Copy(state, s.scene.state)
		s.mu.Unlock()
		if !silent {
			text, _ := json.Marshal(state)
			fmt.Fprintf(w, "event: state\ndata: %s\n\n", text)
		}

		http.NewResponseController(w).Flush()
		select {
		case <-r.Context().Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// list filters and pages keys. It sorts only by "key" and "tries". Other orders
// are those of the scene.
func (s *server) list(w http.ResponseWriter, r *http.Request) {
	filters := r.URL.Query()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listFault != nil {
		s.listFault(w, r)
		return
	}

	counts, namespaces, kinds := map[string]int{}, map[string]bool{}, map[string]bool{}
	var found []object
	for _, k := range s.scene.keys {
		id := strings.SplitN(k["id"].(string), "/", 3)
		namespaces[id[1]], kinds[k["kind"].(string)] = true, true
		text, _ := k["error"].(string)

		if c := filters.Get("controller"); c != "" && c != id[0] {
			continue
		}
		if n := filters.Get("namespace"); n != "" && n != id[1] {
			continue
		}
		if f := filters.Get("failure"); f != "" && f != k["state"] {
			continue // a scene has one failure for each state
		}
		if !strings.Contains(id[1]+"/"+id[2]+" "+text, filters.Get("q")) {
			continue
		}

		// The counts cover all states, so the filter by state comes after them.
		counts[k["state"].(string)]++
		for _, flag := range []string{"failing", "stuck"} {
			if k[flag] == true {
				counts[flag]++
			}
		}
		if want := filters.Get("state"); want == "" || want == k["state"] || k[want] == true {
			found = append(found, k)
		}
	}

	switch filters.Get("sort") {
	case "key":
		slices.SortFunc(found, func(a, b object) int {
			return cmp.Compare(a["id"].(string), b["id"].(string))
		})
	case "tries":
		tries := func(k object) int { n, _ := k["tries"].(int); return n }
		slices.SortStableFunc(found, func(a, b object) int { return tries(b) - tries(a) })
	}

	from, _ := strconv.Atoi(filters.Get("after"))
	limit, _ := strconv.Atoi(filters.Get("limit"))
	page := found[min(from, len(found)):min(from+limit, len(found))]
	body := object{
		"time": at(0), "total": len(s.scene.keys), "matched": len(found), "counts": counts,
		"namespaces": slices.Sorted(maps.Keys(namespaces)),
		"kinds":      slices.Sorted(maps.Keys(kinds)), "keys": append([]object{}, page...),
	}
	if from+limit < len(found) {
		body["next"] = strconv.Itoa(from + limit)
	}
	answer(w, body)
}

func (s *server) one(w http.ResponseWriter, r *http.Request) {
	for _, k := range s.scene.keys {
		if k["id"] == r.PathValue("id") {
			body := object{"time": at(0)}
			for _, part := range []object{s.scene.key, k} {
				maps.Copy(body, part)
			}
			answer(w, body)
			return
		}
	}
	refuse(w, http.StatusNotFound, "deployments.apps in all namespaces: there is no such object")
}

func (s *server) requeue(w http.ResponseWriter, r *http.Request) {
	var body struct{ Keys []string }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return
	}
	if r.Header.Get("Authorization") != "Bearer "+token {
		refuse(w, http.StatusUnauthorized, "the token is wrong")
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal != "" {
		answer(w, object{"requeued": 0, "left": []object{{"key": body.Keys[0], "why": s.refusal}}})
		return
	}
	s.requeued = append(s.requeued, body.Keys...)
	answer(w, object{"requeued": len(body.Keys)})
}

// at returns the time some seconds ago, in the format of package dash.
func at(ago float64) string {
	return time.Now().Add(-time.Duration(ago * float64(time.Second))).UTC().Format("2006-01-02T15:04:05.000Z")
}

const (
	loopField = `metadata.annotations["web-operator/checked-at"]`
	refused   = `Internal error occurred: failed calling webhook "validate.policy.example.com": ` +
		`Post "https://policy.platform.svc:443/validate": ` +
		`dial tcp 10.96.14.3:443: connect: connection refused`
	plain     = `media/orders needs the ConfigMap "payment-gateway-settings", which does not exist`
	invalid   = `Deployment.apps "ledger" is invalid: spec.template.spec.containers[0].image: Required value`
	forbidden = `ingresses.networking.k8s.io is forbidden: ` +
		`User "system:serviceaccount:platform:web-operator" cannot list resource ` +
		`"ingresses" in API group "networking.k8s.io" at the cluster scope`
)

const checkoutYAML = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: checkout
  labels:
    app.kubernetes.io/name: checkout
spec:
  replicas: 3
  template:
    spec:
      containers:
      - name: app
        args: ["--listen", "http://0.0.0.0:80"]
`

// trouble returns a program with several kinds of problems at once.
func trouble() scene {
	flags := object{
		"type": "watch", "kind": "ConfigMap", "name": "checkout-config", "by": "kubectl-edit",
		"merged": 0,
		"diff": []object{
			{"path": "data.FEATURE_FLAGS", "old": "express", "new": "express,wallet"},
			{"path": "data.LOG_LEVEL", "new": "debug"},
		},
	}
	ready := object{
		"type": "watch", "kind": "Deployment", "name": "checkout", "by": "kube-controller-manager",
		"merged": 3,
		"diff":   []object{{"path": "status.readyReplicas", "old": 2, "new": 3}},
	}
	container := func(ready bool) []object {
		return []object{{
			"name": "app", "ready": ready, "restartCount": 3,
			"image": "registry.example.com/shop/checkout:1.42.0", "started": ready,
			"imageID": "registry.example.com/shop/checkout@sha256:" + strings.Repeat("0123abcd", 8),
			"state":   object{"running": object{"startedAt": "2026-03-01T10:12:00Z"}},
		}}
	}
	pod := object{
		"type": "watch", "kind": "Pod", "name": "checkout-7d4b9c6f5-x2x8z", "by": "kubelet",
		"merged": 0,
		"diff": []object{{
			"path": "status.containerStatuses", "old": container(false), "new": container(true),
		}},
	}

	informer := func(id, state string, objects int, rate float64, controller string) object {
		return object{
			"id": id, "resource": id, "scope": "all namespaces", "version": "v1", "state": state,
			"since": at(8080), "synced": true, "objects": objects, "bytes": objects * 4600,
			"eventsPerSecond": rate, "lastEvent": at(0.4), "counts": object{"relists": 0},
			"handlers": []object{{"controller": controller, "synced": true}},
		}
	}
	with := func(o object, more object) object {
		maps.Copy(o, more)
		return o
	}
	informers := []object{
		informer("pods", "watching", 3214, 41.2, "rollout"),
		informer("deployments.apps", "watching", 412, 3.1, "rollout"),
		with(informer("configmaps", "silent", 631, 0, "rollout"), object{
			"since": at(372), "lastEvent": at(372), "failures": 9, "retry": at(-12),
			"reason": object{
				"kind":    "unavailable",
				"message": "watch configmaps in all namespaces (v1): no answer within 30s",
			},
		}),
		informer("secrets", "watching", 24, 0, "pull-secrets"),
		with(informer("ingresses.networking.k8s.io", "forbidden", 0, 0, "certificates"), object{
			"synced": false, "lastEvent": nil, "failures": 271, "retry": at(-19),
			"reason": object{"kind": "forbidden", "message": forbidden},
		}),
		informer("certificates.cert-manager.io", "watching", 58, 0.2, "certificates"),
	}

	var keys []object
	add := func(n int, controller, kind, state string, more object) {
		for i := range n {
			namespace := []string{"shop", "payments", "media"}[i%3]
			name := []string{"checkout", "ledger", "orders", "search-api", "frontend"}[i%5]
			if i >= 15 {
				name += "-" + strconv.Itoa(i)
			}
			k := object{
				"id": fmt.Sprintf("%s/%s/%s-%s", controller, namespace, name, state), "kind": kind,
				"state": state, "since": at(float64(5 + i*7)), "duration": 0.145 + float64(i)/9,
			}
			keys = append(keys, with(k, more))
		}
	}

	add(3, "rollout", "Deployment", "parked", object{"tries": 1, "error": invalid})
	keys[2]["error"] = plain
	add(13, "rollout", "Deployment", "retrying", object{
		"tries": 16, "failing": true, "error": refused, "next": at(-42),
	})
	add(4, "rollout", "Deployment", "running", object{"cause": ready})
	add(27, "rollout", "Deployment", "queued", object{
		"cause": ready, "ahead": 12, "wait": 41.3, "class": "change", "lane": "shop",
	})
	add(58, "certificates", "Certificate", "queued", object{
		"cause": object{"type": "initial"}, "waitsFor": []string{"ingresses.networking.k8s.io"},
	})
	add(41, "rollout", "Deployment", "scheduled", object{
		"next": at(-100), "cause": object{"type": "after"},
		"runs": []object{{"started": at(9), "outcome": "requeued"}},
	})
	add(320, "rollout", "Deployment", "done", object{"cause": object{"type": "resync"}})
	add(1, "rollout", "Deployment", "skipped", object{"dropped": object{"count": 12, "last": at(90)}})
	keys[slices.IndexFunc(keys, func(k object) bool { return k["state"] == "queued" })]["loop"] = object{
		"field": loopField, "runs": 41, "since": at(190),
	}
	id := func(state string) string {
		return keys[slices.IndexFunc(keys, func(k object) bool { return k["state"] == state })]["id"].(string)
	}

	controller := func(name, kind, state string, keys object, handlers ...object) object {
		return object{
			"name": name, "kind": kind, "state": state, "keys": keys, "handlers": handlers,
			"workers": 4, "lastHandled": at(0.3),
			"perSecond": object{"queued": 3.4, "runs": 3.3, "failures": 0.1},
			"history": object{
				"step": 10, "depth": []int{26, 28, 27, 60, 80, 40, 27, 26},
				"runs": []float64{3.5, 3.1, 3.3, 3, 3.4},
			},
		}
	}

	return scene{
		state: object{
			"program": "web-operator", "started": at(8081), "server": "v1.37.2",
			"actions": []string{"requeue"},
			"attention": []object{
				{
					"code": "forbidden", "informer": "ingresses.networking.k8s.io",
					"controllers": []string{"certificates"}, "keys": 58, "since": at(8080),
				},
				{
					"code": "silent", "informer": "configmaps", "controllers": []string{"rollout"},
					"since": at(372),
				},
				{"code": "parked", "failure": "parked", "keys": 3, "error": invalid, "since": at(3724)},
				{"code": "retrying", "failure": "retrying", "keys": 13, "error": refused, "since": at(625)},
				{
					"code": "loop", "key": id("queued"), "field": loopField, "runs": 41,
					"since": at(190),
				},
			},
			"load": object{
				"namespaces": []object{
					{"name": "shop", "waiting": 21, "workerTime": 181.5, "bytes": 2 << 20},
					{"name": "media", "waiting": 0, "workerTime": 0.2, "bytes": 29 << 20},
					{"name": "", "waiting": 2, "workerTime": 3, "bytes": 9000},
				},
				"others": object{"name": "", "waiting": 4, "workerTime": 12, "bytes": 1 << 20},
				"writers": []object{
					{"name": "kubelet", "changes": 2400}, {"name": "", "changes": 31},
				},
				"otherChanges": 7, "sampled": true, "bytesTime": at(25),
			},
			"informers": informers,
			"controllers": []object{
				with(controller("rollout", "deployments.apps", "keeping-up",
					object{
						"running": 4, "queued": 27, "retrying": 13, "failing": 13, "parked": 3,
						"scheduled": 41,
					},
					object{"informer": "pods", "pending": 38},
					object{"informer": "deployments.apps"},
					object{"informer": "configmaps"}), object{"oldestQueued": at(7.6)}),
				controller("pull-secrets", "secrets",
					"idle", object{}, object{"informer": "secrets"}),
				with(controller("certificates", "certificates.cert-manager.io", "not-started",
					object{"queued": 58}, object{"informer": "ingresses.networking.k8s.io"},
					object{"informer": "certificates.cert-manager.io"}),
					object{
						"waitsFor":     []string{"ingresses.networking.k8s.io"},
						"oldestQueued": at(8080), "lastHandled": nil, "history": nil,
					}),
			},
			"runs": []object{
				{
					"key": id("done"), "ended": at(0.3), "outcome": "succeeded", "waited": 5.2,
					"duration": 1.03, "causes": []object{{"type": "resync"}},
				},
				{
					"key": id("retrying"), "ended": at(2), "outcome": "retried", "waited": 0.003,
					"duration": 0.145, "error": refused,
					"causes": []object{{"type": "retry", "backoff": 163.84}},
				},
				{
					"key": id("running"), "ended": at(3), "outcome": "succeeded", "waited": 1.2,
					"duration": 0.4, "causes": []object{ready},
				},
				{
					"key": "rollout/default/fast", "ended": at(4), "outcome": "succeeded",
					"waited": 1.2, "duration": 0.4, "causes": []object{pod},
				},
			},
		},
		keys: keys,
		key: object{
			"steps": object{
				"received": at(627), "stored": 0.0001, "delivered": 0.0004, "queued": 0.0006,
				"started": 0.118, "ended": 0.318,
			},
			"stale": []object{{"informer": "configmaps", "since": at(372)}},
			"runs": []object{
				{
					"try": 16, "started": at(60), "waited": 0.003, "duration": 0.145,
					"outcome": "retried", "error": refused,
					"causes": []object{{"type": "retry", "backoff": 163.84}},
				},
				{"gap": 14},
				{
					"try": 1, "started": at(626), "waited": 0.118, "duration": 0.2,
					"outcome": "retried", "error": refused, "causes": []object{flags, ready, pod},
				},
				{
					"started": at(3000), "waited": 0.118, "duration": 0.2, "outcome": "succeeded",
					"causes": []object{{"type": "resync"}},
				},
			},
			"object": object{
				"resourceVersion": "88214398",
				"yaml":            checkoutYAML,
			},
		},
		informers: informers,
	}
}

// calm returns a program without problems.
func calm() scene {
	s := trouble()
	s.state["attention"] = []object{}
	s.informers = s.informers[:2]
	s.state["informers"], s.state["controllers"] = s.informers, s.state["controllers"].([]object)[1:2]
	s.state["controllers"].([]object)[0]["handlers"] = []object{
		{"informer": "pods"}, {"informer": "deployments.apps"},
	}
	delete(s.state, "actions")
	s.keys = slices.DeleteFunc(s.keys, func(k object) bool { return k["state"] != "done" })
	s.state["runs"] = s.state["runs"].([]object)[:1]
	return s
}

// beginning returns a program that has just started.
func beginning() scene {
	informer := object{
		"id": "pods", "scope": "all namespaces", "state": "listing", "since": at(1), "objects": 500,
		"handlers": []object{{"controller": "first"}},
	}
	return scene{
		state: object{
			"program": "new", "started": at(1), "server": "v1.37.2", "attention": []object{},
			"informers": []object{informer},
			"controllers": []object{{
				"name": "first", "kind": "pods", "state": "not-started",
				"waitsFor": []string{"pods"}, "workers": 1, "keys": object{},
				"handlers": []object{{"informer": "pods"}},
			}},
		},
		informers: []object{informer},
	}
}

// notElected returns a standby of an election that Hark does not run.
func notElected() scene {
	return scene{state: object{
		"program": "operator", "started": at(90), "server": "v1.37.2", "attention": []object{},
		"informers": []object{},
		"notices": []object{
			{"code": "not-elected", "controllers": []string{"sites"}, "since": at(90)},
		},
		"controllers": []object{{
			"name": "sites", "kind": "", "state": "standby", "workers": 1, "keys": object{},
			"handlers": []object{},
		}},
	}}
}

// hostile returns a program whose texts are all long and contain markup.
func hostile() scene {
	const markup = `"'><img src=x onerror="window.broken=1"><script>window.broken=1</script>&lt;b&gt;`
	texts := []string{
		"error", "message", "by", "path", "old", "new", "kind", "field", "program", "server",
		"yaml", "scope", "lane",
	}
	var corrupt func(v any) any
	corrupt = func(v any) any {
		switch v := v.(type) {
		case object:
			corrupted := object{}
			for name, value := range v {
				corrupted[name] = corrupt(value)
				if text, ok := value.(string); ok && slices.Contains(texts, name) {
					corrupted[name] = text + markup + strings.Repeat("long", 40)
				}
			}
			return corrupted
		case []object:
			corrupted := make([]object, len(v))
			for i := range v {
				corrupted[i] = corrupt(v[i]).(object)
			}
			return corrupted
		}
		return v
	}

	s := trouble()
	s.state, s.key = corrupt(s.state).(object), corrupt(s.key).(object)
	s.keys, s.informers = corrupt(s.keys).([]object), corrupt(s.informers).([]object)

	for _, list := range []string{"namespaces", "writers"} {
		s.state["load"].(object)[list].([]object)[0]["name"] = markup + strings.Repeat("long", 40)
	}
	s.keys[0]["id"] = "rollout/" + strings.Repeat("namespace", 7) + "/" +
		strings.Repeat("name-", 50) + "<b>"
	return s
}

// crowd returns a program with 100,000 keys in 1,000 namespaces, 40 informers
// and 12 controllers. It also has some alerts that trouble lacks.
func crowd() scene {
	s := trouble()
	s.keys = s.keys[:16]
	for i := range 100_000 - 16 {
		s.keys = append(s.keys, object{
			"id": fmt.Sprintf("rollout/team-%d/service-%d", i%1000, i), "kind": "Deployment",
			"state": "done", "since": at(float64(i)), "duration": 0.1,
		})
	}

	informers, controllers := s.state["informers"].([]object), s.state["controllers"].([]object)
	for i := range 34 {
		informers = append(informers, object{
			"id": fmt.Sprintf("things%d.example.com", i), "scope": "all namespaces",
			"state": "watching", "since": at(100), "synced": true,
			"objects": 10000, "eventsPerSecond": float64(i),
			"handlers": []object{{"controller": fmt.Sprintf("more-%d", i%9)}},
		})
	}
	for i := range 9 {
		controllers = append(controllers, object{
			"name": fmt.Sprintf("more-%d", i), "kind": "things", "state": "idle", "workers": 64,
			"keys": object{"running": 3},
			"handlers": []object{
				{"informer": fmt.Sprintf("things%d.example.com", i)},
				{"informer": fmt.Sprintf("things%d.example.com", i+9)},
			},
		})
	}
	s.informers = informers
	s.state["informers"] = informers
	s.state["controllers"] = controllers

	behind := controllers[4]
	behind["state"] = "behind"
	behind["perSecond"] = object{"queued": 6.1, "runs": 3.4}
	behind["oldestQueued"] = at(95)
	s.state["attention"] = append(s.state["attention"].([]object),
		object{"code": "behind", "controllers": []string{"more-1"}, "keys": 310, "since": at(95)},
		object{
			"code": "overrun", "informer": "pods", "controllers": []string{"rollout"}, "keys": 1200,
		},
		object{
			"code": "panic", "keys": 1, "key": s.keys[0]["id"],
			"error": "workqueue: the run panicked: index out of range", "since": at(9),
		},
		object{
			"code": "unreachable", "informer": "secrets",
			"controllers": []string{"pull-secrets", "more-1"}, "since": at(9),
		},
		object{"code": "stuck", "key": s.keys[1]["id"], "more": 2, "since": at(400)},
		object{"code": "from-the-future", "error": plain, "since": at(9)})
	return s
}
