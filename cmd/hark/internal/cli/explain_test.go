package cli

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/connect"
	"github.com/gocampus/hark/cmd/hark/internal/cli/demo"
	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	democmd "github.com/gocampus/hark/cmd/hark/internal/cmd/demo"
	"github.com/gocampus/hark/watch"
)

func TestErrorsReadLikeThoseOfKubectl(t *testing.T) {
	pods := schema.GroupResource{Resource: "pods"}
	for _, tc := range []struct {
		name string
		err  error
		want string
		try  bool
	}{
		{"not found", apierrors.NewNotFound(pods, "a"), `Error from server (NotFound): pods "a" not found`, false},
		{"forbidden", apierrors.NewForbidden(pods, "a", errors.New("no")), `Error from server (Forbidden): pods "a" is forbidden: no`, true},
		{"unauthorized", apierrors.NewUnauthorized("x"), "error: You must be logged in to the server (Unauthorized)", true},
		{"no reason", &watch.Error{Type: watch.ErrorUnavailable, Code: 500, Message: "list pods: broken"}, "Error from server: list pods: broken", false},
		{"refused by a source", &watch.Error{Type: watch.ErrorTooManyRequests, Code: http.StatusTooManyRequests, Message: "wait"},
			"Error from server (TooManyRequests): wait", false},
		{"no answer at all", &watch.Error{Type: watch.ErrorUnavailable, Err: errors.New("no such host")},
			"Unable to connect to the server: 127.0.0.1:1: no such host", true},
		{"refused by a proxy", &net.OpError{Op: "proxyconnect", Err: errors.New("dial tcp 127.0.0.1:2: connection refused")},
			"Unable to connect to the proxy: dial tcp 127.0.0.1:2: connection refused", true},
	} {
		s := cmdutil.NewEnv(cmdutil.Process{Args: []string{"hark"}, Getenv: environment(nil).get})
		f := connect.Explain(s, &connect.ServerError{Host: "https://127.0.0.1:1", Err: tc.err})
		if f.Message != tc.want || f.Code != cmdutil.ExitError || (f.Try != "") != tc.try {
			t.Errorf("%s: %+v; want %q", tc.name, f, tc.want)
		}
	}
}

func TestARejectedWatchIsAnErrorFromTheServer(t *testing.T) {
	s := cmdutil.NewEnv(cmdutil.Process{Args: []string{"hark"}, Getenv: environment(nil).get})
	f := connect.Explain(s, &follow.RefusedError{Err: &watch.Error{Type: watch.ErrorInvalid, Code: 400, Message: "bad selector"}})
	if want := "Error from server (BadRequest): bad selector"; f.Message != want {
		t.Errorf("message %q; want %q", f.Message, want)
	}
}

func TestAStuckDemoNamesItsPartInBothLanguages(t *testing.T) {
	stuck := &demo.StuckError{Part: 2, After: 30 * time.Second, Reason: context.DeadlineExceeded}
	for lang, want := range map[string]string{
		"en": "error: part 2 of the demo made no progress within 30s: context deadline exceeded",
		"zh": "error: 演示的第 2 部分在 30s 内没有进展：context deadline exceeded",
	} {
		s := cmdutil.NewEnv(cmdutil.Process{Args: []string{"hark", "--lang", lang}, Getenv: environment(nil).get})
		if f := connect.Explain(s, democmd.Explain(s, stuck)); f.Message != want || f.Code != cmdutil.ExitError {
			t.Errorf("%s: %+v; want %q", lang, f, want)
		}
	}
}

func TestAMessageOfSeveralLinesBecomesOne(t *testing.T) {
	if got, want := cmdutil.OneLine("a\nb\r\n\nc\n"), "a; b; c"; got != want {
		t.Errorf("oneLine = %q; want %q", got, want)
	}
}
