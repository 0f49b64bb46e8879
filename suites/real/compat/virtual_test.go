package compat

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestVirtual(t *testing.T) {
	rows := slices.Concat(reflectorRows, pagerRows, aggregatedRows, transportRows, discoveryRows)
	if !testing.Short() {
		rows = append(rows, withDropIn(rows...)...)
	}
	for _, s := range slices.Concat(rows, electorRows) {
		t.Run(s.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				row(t, s, func(w *world) {
					s.server.InMemory = true
					w.virtual = harktest.StartWith(t, s.server)
					w.config, w.patience = w.virtual.Config(), 3*time.Minute
					w.compare(w.virtual.Config())
					time.Sleep(time.Second) // client-go's goroutines end
				})
			})
		})
	}
}

// old is a server without streaming lists and aggregated discovery.
var old = harktest.Options{NoStreamingLists: true, NoAggregatedDiscovery: true}

// reconnect ends all watches after 10 s, and makes a change.
func reconnect(w *world) {
	time.Sleep(10 * time.Second)
	w.virtual.CloseWatches()
	w.change()
}

// expire makes a change that no watch can deliver.
func expire(w *world) {
	time.Sleep(10 * time.Second)
	lift := w.virtual.Inject(harktest.Fault{Verb: "watch", Delay: time.Second})
	defer lift()
	w.virtual.CloseWatches()
	synctest.Wait()
	w.change()
	w.virtual.Compact()
}

func outage(d time.Duration) func(*world) {
	return func(w *world) {
		reconnect(w)
		time.Sleep(d)
	}
}

// The branches of client-go's tools/cache/reflector.go.
var reflectorRows = []situation{
	{name: "a quiet day", healthy: true, play: changes(4, 6*time.Hour)},
	{name: "a quiet day without bookmarks", healthy: true, server: old, bend: set("allowWatchBookmarks", ""), play: changes(4, 6*time.Hour)},
	{name: "metadata only", healthy: true, kind: partial},
	{name: "streaming list: refused", healthy: true, server: old},
	{name: "streaming list: ERROR event", healthy: true, bend: errorEvent(500).on(streams)},
	{name: "streaming list: 403", healthy: true, bend: refuse(403).on(streams)},
	{name: "streaming list: 404", healthy: true, bend: refuse(404).on(streams)},
	{name: "streaming list: empty", healthy: true, bend: answer(200, "").on(streams)},
	{name: "streaming list: unreadable", healthy: true, bend: answer(200, "<html>").on(streams)},
	{name: "streaming list: begins after 20 s", bend: delay(20 * time.Second)},
	{name: "429 for 34 s while the watch cache starts", report: "operator-framework/java-operator-sdk#2526",
		bend: refuse(429).header("Retry-After", "1").on(between(0, 34))},
	{name: "watch: 429 without Retry-After", random: true, bend: refuse(429).on(between(5, 30)), play: reconnect},
	{name: "watch: 429 as an event", random: true, bend: errorEvent(429).on(watches, between(5, 30)), play: reconnect},
	{name: "watch: version expired", healthy: true, play: expire},
	{name: "watch: version expired, and 410 for the list at it", server: old, play: expire,
		bend: refuse(410).on(lists, with("resourceVersion"), between(5, 1000))},
	{name: "list: too large version, in the words of 1.17", server: old, play: expire,
		bend: answer(504, `{"kind":"Status","apiVersion":"v1","status":"Failure","code":504,"reason":"Timeout",
			"details":{"causes":[{"message":"Too large resource version"}]}}`).on(lists, with("resourceVersion"), between(5, 1000))},
	{name: "watch: an empty 200 for an old version", report: "kubernetes/kubernetes#104171",
		bend: answer(200, "").on(watches, not(streams)), play: reconnect},
	{name: "watch: 500 for an old version", bend: errorEvent(500).on(watches, not(streams)), play: reconnect},
	{name: "watch: forbidden, list allowed", report: "nginx/nginx-gateway-fabric#1551", random: true,
		bend: refuse(403).on(watches), play: changes(8, 47*time.Second)},
	{name: "watch: forbidden, and 503 for lists for 10 s", random: true, play: changes(8, 47*time.Second),
		bend: refuse(403).on(watches).then(refuse(503).on(between(0.1, 10)))},
	{name: "list: forbidden, watch allowed", healthy: true, bend: refuse(403).on(lists).then(cut(20*time.Second, io.EOF)), play: changes(4, 95*time.Second)},
	{name: "permission comes after 20 s", random: true, bend: refuse(403).on(between(0, 20))},
	{name: "list: only the watch cache answers", allowStale: true, server: old, bend: refuse(500).on(lists, not(with("resourceVersion")))},
	{name: "event of an unknown type", server: old,
		bend: prepend(`{"type":"SYNC","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"x"}}}`).on(between(0, 0.5))},
	{name: "event of another kind", server: old,
		bend: prepend(`{"type":"ADDED","object":{"kind":"Secret","apiVersion":"v1","metadata":{"name":"x"}}}`)},
	{name: "deletion of an unknown object", server: old,
		bend: prepend(`{"type":"DELETED","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"x"}}}`)},
	{name: "event that cannot be decoded", server: old, bend: rewriteMetadata(func(m tree) { m["name"] = 1 }).on(watches, not(streams), between(0, 0.5))},
}

// uncached makes client-go's first list one with pages, and the pages small.
var uncached = set("resourceVersion", "").on(lists).then(set("limit", "1").on(with("limit")))

// The branches of client-go's tools/pager.
var pagerRows = []situation{
	{name: "pages: the watch cache sends client-go 3,000 objects at once", report: "kubernetes/kubernetes#59684", healthy: true, server: old,
		setup: fill(3000), bend: set("limit", "").on(with("resourceVersion"))},
	{name: "pages: smaller than asked for", healthy: true, server: old, setup: fill(10), bend: uncached},
	{name: "pages: limit ignored", healthy: true, server: old, setup: fill(600), bend: set("limit", "")},
	{name: "pages: the token expires", healthy: true, server: old, bend: uncached.then(answer(410, status(410, "Expired")).on(with("continue")))},
	{name: "pages: 500 for a token", healthy: true, server: old, setup: fill(600),
		bend: set("limit", "").on(with("resourceVersion")).then(refuse(500).on(with("continue")))},
	{name: "pages: the token is ignored", healthy: true, server: old, setup: fill(600),
		bend: set("limit", "").on(with("resourceVersion")).then(set("continue", ""))},
	{name: "pages: only the first has a version", healthy: true, server: old, bend: uncached.then(listVersion("").on(with("continue")))},
	{name: "pages: an empty token", report: "kube-rs/kube#1250", healthy: true, server: old,
		bend: rewrite(func(list tree) { list["metadata"].(tree)["continue"] = "" }).on(lists)},
	{name: "list: resourceVersionMatch fails", server: old, bend: refuse(500).on(with("resourceVersionMatch")), play: expire},
}

func listVersion(version string) bend {
	return rewrite(func(list tree) { list["metadata"].(tree)["resourceVersion"] = version }).on(lists)
}

func objectVersion(version string) bend {
	return rewriteMetadata(func(m tree) { m["resourceVersion"] = version })
}

// emptyList lets the watch deliver all objects.
func emptyList(items string) bend {
	return answer(200, `{"kind":"ConfigMapList","apiVersion":"v1","metadata":{"resourceVersion":"1"}`+items+`}`).on(lists).
		then(set("resourceVersion", ""))
}

// APIs that are not stored in etcd.
var aggregatedRows = []situation{
	{name: "aggregated: a list without a version", healthy: true, server: old, bend: listVersion(""), play: changes(6, time.Hour)},
	{name: "aggregated: a list of version 0", healthy: true, server: old, bend: listVersion("0")},
	{name: "aggregated: no versions at all", healthy: true, server: old, bend: listVersion("").then(objectVersion(""))},
	{name: "aggregated: all objects have version 1", healthy: true, server: old, bend: listVersion("").then(objectVersion("1"))},
	{name: "aggregated: only the version of lists changes", healthy: true, server: old, bend: objectVersion("1")},
	{name: "aggregated: versions are no numbers", healthy: true, bend: rewriteMetadata(func(m tree) { m["resourceVersion"] = "a/" + m["resourceVersion"].(string) })},
	{name: "aggregated: 405 for watches", report: "kubernetes/kubernetes#75438", random: true, bend: refuse(405).on(watches), play: changes(8, 47*time.Second)},
	{name: "aggregated: neither versions nor watches", report: "kube-rs/kube#1092", random: true,
		bend: refuse(405).on(watches).then(listVersion("")).then(objectVersion("")), play: changes(8, 47*time.Second)},
	{name: "aggregated: a watch begins with all objects", healthy: true, server: old, bend: set("resourceVersion", "").on(watches), play: changes(6, time.Hour)},
	{name: "aggregated: changes come as ADDED", server: old, play: changes(6, time.Hour), bend: rewrite(func(event tree) {
		if event["type"] == "MODIFIED" {
			event["type"] = "ADDED"
		}
	})},
	{name: "aggregated: items is null", healthy: true, server: old, bend: emptyList(`,"items":null`)},
	{name: "aggregated: items is missing", healthy: true, server: old, bend: emptyList("")},
	{name: "aggregated: 406 for protobuf", healthy: true, bend: refuse(406).on(protobuf)},
	{name: "aggregated: 500 for protobuf", server: old, bend: refuse(500).on(protobuf)},
	{name: "aggregated: unreadable protobuf", server: old,
		bend: answer(200, "not protobuf").header("Content-Type", "application/vnd.kubernetes.protobuf").on(protobuf)},
}

// The branches of client-go's rest and transport.
var transportRows = []situation{
	{name: "connection refused for 13 s", bend: fail(syscall.ECONNREFUSED).on(between(5, 23)), play: reconnect},
	{name: "connection refused for 5 minutes", bend: fail(syscall.ECONNREFUSED).on(between(5, 310)), play: outage(5 * time.Minute)},
	{name: "connection reset for 7 s", bend: fail(syscall.ECONNRESET).on(between(5, 17)), play: reconnect},
	{name: "EOF for 7 s at the start", random: true, bend: fail(io.EOF).on(between(0, 7))},
	{name: "dial timeouts for 7 s", bend: fail(os.ErrDeadlineExceeded).on(between(5, 17)), play: reconnect},
	{name: "503 with Retry-After for 7 s", bend: refuse(503).header("Retry-After", "1").on(between(5, 17)), play: reconnect},
	{name: "502 in HTML for 5 minutes", random: true, play: outage(5 * time.Minute),
		bend: answer(502, "<html>").header("Content-Type", "text/html").on(between(5, 310))},
	{name: "GOAWAY every 50 s", report: "kubernetes/kubernetes#73277", healthy: true, play: changes(3, 611*time.Second),
		bend: cut(50*time.Second, errors.New("http2: server sent GOAWAY and closed the connection"))},
	{name: "stream reset every 50 s", report: "Azure/AKS#676", play: changes(3, 611*time.Second),
		bend: cut(50*time.Second, errors.New("stream error: stream ID 1; INTERNAL_ERROR"))},
	{name: "watches end after 2 s", healthy: true, bend: cut(2*time.Second, io.EOF), play: changes(3, 61*time.Second)},
	{name: "the response to a watch is held back", healthy: true, server: old, bend: delay(time.Minute).on(watches, not(streams))},
	{name: "a list takes 90 s", server: old, bend: delay(90 * time.Second).on(lists)},
	{name: "a list without Content-Type", healthy: true, server: old, bend: rewrite(func(tree) {}).header("Content-Type", "").on(lists)},
	{name: "a list with code 203", healthy: true, server: old, bend: bend(forward).edit(func(r *http.Response) { r.StatusCode = 203 }).on(lists)},
	{name: "a redirect", healthy: true, bend: bend(func(r *request) (*http.Response, error) {
		return answer(307, "").header("Location", r.URL.String()+"&moved")(r)
	}).on(watches, not(with("moved")))},
	{name: "a rate limit of one request a minute", healthy: true, server: old, play: reconnect,
		setup: func(w *world) { w.config.QPS, w.config.Burst = 1.0/60, 1 }},
	{name: "a Timeout in the configuration", report: "kubernetes-sigs/external-dns#990", healthy: true, play: changes(3, 47*time.Second),
		setup: func(w *world) { w.config.Timeout = 30 * time.Second }},
	{name: "the token file rotates", report: "kubernetes/client-go#1345", healthy: true, lease: true,
		bend: refuse(401).on(between(120, 1000), func(r *request) bool { return r.Header.Get("Authorization") != "Bearer second" }),
		setup: func(w *world) {
			w.config.BearerTokenFile = write(w.t, filepath.Join(w.t.TempDir(), "token"), "first")
		},
		play: func(w *world) {
			write(w.t, w.config.BearerTokenFile, "second")
			time.Sleep(2 * time.Minute)
			reconnect(w)
		}},
	{name: "401 for 20 s", random: true, bend: refuse(401).on(between(5, 30)), play: reconnect},
}

// write replaces a file at once and returns its path.
func write(t *testing.T, path, content string) string {
	rig.Must(t, os.WriteFile(path+".new", []byte(content), 0o600))
	rig.Must(t, os.Rename(path+".new", path))
	return path
}

// client-go's informers need no discovery.
var discoveryRows = []situation{
	{name: "discovery: forbidden", report: "projectcapsule/capsule-proxy#73", healthy: true, bend: refuse(403).on(discovery)},
	{name: "discovery: a custom resource", healthy: true, kind: widgets},
	{name: "discovery: other groups never answer", healthy: true, kind: widgets, server: old,
		bend: delay(never).on(discovery, func(r *request) bool { return !strings.Contains(r.URL.Path, "example.com") })},
}

var leaseResource = coordinationv1.SchemeGroupVersion.WithResource("leases")

// eachLease does something to the Lease of each side, and makes changes for a minute.
func eachLease(do func(w *world, name string) error) func(*world) {
	return func(w *world) {
		time.Sleep(5 * time.Second)
		rig.Must(w.t, errors.Join(do(w, "hark-0"), do(w, "client-go-0")))
		aMinute(w)
	}
}

func existingLease(spec string) func(*world) {
	return func(w *world) {
		for _, name := range []string{"hark-0", "client-go-0"} {
			w.create("coordination.k8s.io/v1", "Lease", w.namespace, name, `,"spec":`+spec)
		}
	}
}

var aMinute = changes(12, 5*time.Second)

// The branches of client-go's tools/leaderelection.
var electorRows = []situation{
	{name: "Lease: a healthy server", healthy: true, lease: true, play: aMinute},
	{name: "Lease: requests take 4 s", lease: true, bend: delay(4*time.Second).on(leases, between(0, 55)), play: aMinute},
	{name: "Lease: one request takes 7 s", lease: true, bend: delay(7*time.Second).on(leases, between(9, 11)), play: aMinute},
	{name: "Lease: 502 in HTML for 6 s", report: "MicrosoftDocs/azure-docs#17153", lease: true, play: aMinute,
		bend: answer(502, "<html>").header("Content-Type", "text/html").on(leases, between(9, 15))},
	{name: "Lease: 429 for 6 s", lease: true, bend: refuse(429).header("Retry-After", "1").on(leases, between(9, 15)), play: aMinute},
	{name: "Lease: the response to a renewal is lost", lease: true, play: aMinute,
		bend: bend(forward).edit(func(r *http.Response) { r.StatusCode = 504 }).on(leases, between(9, 11))},
	{name: "Lease: only get, create and update are allowed", healthy: true, lease: true, play: aMinute, bend: refuse(403).on(leases, with("fieldSelector"))},
	{name: "Lease: exists without a holder", healthy: true, lease: true, setup: existingLease(`{}`), play: aMinute},
	{name: "Lease: the dead holder's clock was ahead", lease: true, play: aMinute,
		setup: existingLease(`{"holderIdentity":"dead","leaseDurationSeconds":15,"renewTime":"2100-01-01T00:00:00.000000Z"}`)},
	{name: "Lease: somebody adds a label", healthy: true, lease: true, play: eachLease(func(w *world, name string) error {
		_, err := w.admin.Resource(leaseResource).Namespace(w.namespace).
			Patch(w.t.Context(), name, types.MergePatchType, []byte(`{"metadata":{"labels":{"a":"b"}}}`), metav1.PatchOptions{})
		return err
	})},
	{name: "Lease: somebody deletes it", lease: true, play: eachLease(func(w *world, name string) error {
		return w.admin.Resource(leaseResource).Namespace(w.namespace).Delete(w.t.Context(), name, metav1.DeleteOptions{})
	})},
}
