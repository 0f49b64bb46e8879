package follow

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/kube"
)

var pods = kube.Kind{
	GVR:        schema.GroupVersionResource{Version: "v1", Resource: "pods"},
	GVK:        schema.GroupVersionKind{Version: "v1", Kind: "Pod"},
	Namespaced: true,
}

// messages returns the messages for a sequence of states.
func messages(l *connectionReporter, lang text.Lang, states ...reflector.Status) []string {
	l.lang = lang
	var lines []string
	for _, state := range states {
		lines = append(lines, l.update(state)...)
	}
	return lines
}

func failing(phase reflector.Phase, kind watcherr.Type, message string) reflector.Status {
	return reflector.Status{Phase: phase, Reason: &watcherr.Error{Type: kind, Message: message}}
}

const checkServer = "try: if this keeps happening, check the API server and any proxy in front of it"

var well = reflector.Status{Phase: reflector.PhaseWatching, Synced: true}

func TestConnectionReporter_reportsALostConnectionOnce(t *testing.T) {
	refused := failing(reflector.PhaseWaiting, watcherr.Unavailable, "refused")
	got := messages(&connectionReporter{kind: pods}, text.English,
		well, refused,
		failing(reflector.PhaseWatching, watcherr.Unavailable, "refused"),
		refused, refused, // failed attempts
		well, well, refused, well)
	want := []string{
		"Pod: connection lost, reconnecting: refused",
		checkServer,
		"Pod: reconnected; missed changes follow",
		"Pod: connection lost, reconnecting: refused",
		checkServer,
		"Pod: reconnected; missed changes follow",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestConnectionReporter_reportsAShortDisconnectionToo(t *testing.T) {
	got := messages(&connectionReporter{kind: pods}, text.English,
		well, failing(reflector.PhaseWatching, watcherr.Unavailable, "reset"), well)
	want := []string{
		"Pod: connection lost, reconnecting: reset",
		checkServer,
		"Pod: reconnected; missed changes follow",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestConnectionReporter_reportsANewReason(t *testing.T) {
	got := messages(&connectionReporter{kind: pods, namespace: "shop"}, text.Chinese,
		failing(reflector.PhaseWaiting, watcherr.Unavailable, "refused"),
		failing(reflector.PhaseWaiting, watcherr.Forbidden,
			`pods is forbidden: User "u" cannot list resource "pods"`),
		failing(reflector.PhaseWaiting, watcherr.Forbidden,
			`pods is forbidden: User "u" cannot list resource "pods"`),
		well)
	want := []string{
		"Pod：连接断开，正在重连：refused",
		"try: 如果反复出现，请检查 API server 及其前面的代理",
		`Pod：没有权限；会一直重试，直到获得权限：pods is forbidden: User "u" cannot list resource "pods"`,
		"try: kubectl auth can-i list pods -n shop",
		"Pod：已重新连接，随后显示错过的变化",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestConnectionReporter_omitsErrorsWithAWorkaround(t *testing.T) {
	got := messages(&connectionReporter{kind: pods}, text.English,
		// This is the answer of an old server without streaming lists.
		failing(reflector.PhaseStreaming, watcherr.Invalid, "sendInitialEvents is forbidden"),
		failing(reflector.PhaseListing, watcherr.Invalid, "sendInitialEvents is forbidden"),
		well,
		reflector.Status{Phase: reflector.PhaseStopped})
	if len(got) > 0 {
		t.Errorf("said %q", got)
	}
}

func TestConnectionReporter_omitsAnExpiredWatchOnlyForBuiltInEvents(t *testing.T) {
	expired := failing(reflector.PhaseWaiting, watcherr.Expired, "too old")
	for group, want := range map[string]bool{"": false, "events.k8s.io": false, "example.com": true} {
		events := kube.Kind{GVK: schema.GroupVersionKind{Group: group, Version: "v1", Kind: "Event"}}
		got := messages(&connectionReporter{kind: events}, text.English, well, expired)
		if (len(got) > 0) != want {
			t.Errorf("group %q: said %q; want a notice: %t", group, got, want)
		}
	}
}

func TestConnectionReporter_namesTheMissingVerbAndTheScope(t *testing.T) {
	nodes := kube.Kind{GVR: schema.GroupVersionResource{Version: "v1", Resource: "nodes"}}
	for _, tc := range []struct {
		link    connectionReporter
		message string
		want    string
	}{
		{
			connectionReporter{kind: pods, namespace: "shop"},
			`cannot watch resource "pods"`,
			"try: kubectl auth can-i watch pods -n shop",
		},
		{
			connectionReporter{kind: pods},
			`cannot list resource "pods"`,
			"try: kubectl auth can-i list pods -A",
		},
		{
			connectionReporter{kind: nodes, namespace: "shop"},
			`cannot list resource "nodes"`,
			"try: kubectl auth can-i list nodes",
		},
	} {
		got := messages(&tc.link, text.English,
			failing(reflector.PhaseWaiting, watcherr.Forbidden, tc.message))
		if len(got) != 2 || got[1] != tc.want {
			t.Errorf("said %q; want %q", got, tc.want)
		}
	}
}

func TestConnectionReporter_hasAMessageAndAHintForEveryErrorType(t *testing.T) {
	for kind := range watcherr.BadObject {
		for _, lang := range []text.Lang{text.English, text.Chinese} {
			got := messages(&connectionReporter{kind: pods}, lang,
				failing(reflector.PhaseWaiting, kind, "the reason"))
			if len(got) != 2 || !strings.Contains(got[0], "the reason") ||
				!strings.Contains(got[0], "Pod") || strings.ContainsAny(got[0], "{}") {
				t.Errorf("%s in %s: %q", kind, lang, got)
			}
		}
	}

	// A new error type must be added to the loop above.
	if kind := watcherr.BadObject + 1; !strings.HasPrefix(kind.String(), "error kind") {
		t.Errorf("%s is not in this test", kind)
	}
}

func TestIsPermanent_holdsOnlyForAFirstRejection(t *testing.T) {
	for _, tc := range []struct {
		status reflector.Status
		want   bool
	}{
		{failing(reflector.PhaseWaiting, watcherr.Invalid, ""), true},
		{failing(reflector.PhaseWaiting, watcherr.Unauthorized, ""), true},
		{failing(reflector.PhaseWaiting, watcherr.Forbidden, ""), false},
		{failing(reflector.PhaseWaiting, watcherr.Unavailable, ""), false},
		{failing(reflector.PhaseStreaming, watcherr.Invalid, ""), false},
		{reflector.Status{
			Phase:  reflector.PhaseWaiting,
			Synced: true,
			Reason: &watcherr.Error{Type: watcherr.Unauthorized},
		}, false},
		{well, false},
	} {
		if got := isPermanent(tc.status, false); got != tc.want {
			t.Errorf("final(%+v) = %v; want %v", tc.status, got, tc.want)
		}

		waits := tc.status.Reason == nil || tc.status.Phase == reflector.PhaseStreaming ||
			tc.status.Reason.Type == watcherr.Unavailable
		if got := isPermanent(tc.status, true); got == waits {
			t.Errorf("final(%+v) without waiting = %v; want %v", tc.status, got, !waits)
		}
	}
}

func TestFieldSelector_addsTheName(t *testing.T) {
	for _, tc := range [][3]string{
		{"", "", ""},
		{"a=b", "", "a=b"},
		{"", "tmp", "metadata.name=tmp"},
		{"a=b", "tmp", "metadata.name=tmp,a=b"},
		{"", "x=y", `metadata.name=x\=y`},
		{"a=b", `x\y`, `metadata.name=x\\y,a=b`},
	} {
		if got := fieldSelector(tc[0], tc[1]); got != tc[2] {
			t.Errorf("fieldSelector(%q, %q) = %q; want %q", tc[0], tc[1], got, tc[2])
		}
	}
}

// While the server is down, each reason is printed once, with a hint where to look.
func TestConnectionReporter_printsEachReasonOnceWithAHint(t *testing.T) {
	failed := func(err error) reflector.Status {
		return reflector.Status{
			Phase: reflector.PhaseWaiting,
			Reason: &watcherr.Error{
				Type:    watcherr.Unavailable,
				Message: "watch pods: " + err.Error(),
				Err:     err,
			},
		}
	}
	address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8001}
	cut := failed(fmt.Errorf("wire: at byte 6977: the stream cannot be read: %w", io.ErrUnexpectedEOF))
	refused := failed(&net.OpError{Op: "dial", Addr: address, Err: syscall.ECONNREFUSED})

	for lang, want := range map[text.Lang][]string{
		text.English: {
			"Pod: connection lost, reconnecting: the response ended too early",
			checkServer,
			"Pod: connection lost, reconnecting: connection refused by 127.0.0.1:8001",
			"try: kubectl cluster-info, to see whether the cluster runs",
			"Pod: connection lost, reconnecting: no such host nowhere.test",
			"try: kubectl cluster-info, to see whether the cluster runs",
			"Pod: connection lost, reconnecting: the server does not answer",
			"try: kubectl cluster-info, to see whether the cluster runs",
			"Pod: reconnected; missed changes follow",
		},
		text.Chinese: {
			"Pod：连接断开，正在重连：响应意外中断",
			"try: 如果反复出现，请检查 API server 及其前面的代理",
			"Pod：连接断开，正在重连：127.0.0.1:8001 拒绝连接",
			"try: 用 kubectl cluster-info 查看集群是否在运行",
			"Pod：连接断开，正在重连：找不到主机 nowhere.test",
			"try: 用 kubectl cluster-info 查看集群是否在运行",
			"Pod：连接断开，正在重连：API server 没有响应",
			"try: 用 kubectl cluster-info 查看集群是否在运行",
			"Pod：已重新连接，随后显示错过的变化",
		},
	} {
		got := messages(&connectionReporter{kind: pods}, lang, cut, refused, refused, cut, refused,
			failed(&net.DNSError{Name: "nowhere.test", Err: "no such host", IsNotFound: true}),
			failed(os.ErrDeadlineExceeded), well)
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", lang, d)
		}
	}
}

func TestReasonOf_recognizesTheErrorsOfHarksClient(t *testing.T) {
	request := connection.Request{Verb: "watch", What: "pods"}
	for want, err := range map[string]*watcherr.Error{
		"the server does not answer":   request.TimeoutError(time.Minute),
		"the response ended too early": request.ReadError(errors.New("http2: client connection lost")),
	} {
		if got := reasonOf(err, text.English).message; got != want {
			t.Errorf("the reason for %q is %q; want %q", err, got, want)
		}
	}
}

func TestReasonOf_keepsTheMessageOfTheServer(t *testing.T) {
	unavailable := &watcherr.Error{
		Type:    watcherr.Unavailable,
		Code:    503,
		Message: "the server is currently unable to handle the request",
	}
	if got := reasonOf(unavailable, text.English); got.message != unavailable.Message || got.unreachable {
		t.Errorf("%+v; want the server's words", got)
	}
}

func TestConnectionReporter_repeatsTheConnectionFlags(t *testing.T) {
	silent := reflector.Status{
		Phase:  reflector.PhaseWaiting,
		Reason: &watcherr.Error{Type: watcherr.Unavailable, Err: os.ErrDeadlineExceeded},
	}
	reporter := &connectionReporter{kind: pods, namespace: "a b", kubectlFlags: " --as bob"}
	got := messages(reporter, text.English, well, silent,
		failing(reflector.PhaseWaiting, watcherr.Unauthorized, "no"),
		failing(reflector.PhaseWaiting, watcherr.Forbidden, "no"))

	for _, want := range []string{"cluster-info", "auth whoami", "auth can-i list pods -n 'a b'"} {
		if !strings.Contains(strings.Join(got, "\n"), "try: kubectl "+want+" --as bob") {
			t.Errorf("no %s with the flags in %q", want, got)
		}
	}
}
