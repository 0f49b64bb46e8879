package root

import (
	"errors"
	"net"
	"net/http"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/internal/client/watcherr"
)

func TestExplain_wordsErrorsLikeKubectl(t *testing.T) {
	pods := schema.GroupResource{Resource: "pods"}
	for _, tc := range []struct {
		name string
		err  error
		want string
		try  bool
	}{
		{
			"not found",
			apierrors.NewNotFound(pods, "a"),
			`Error from server (NotFound): pods "a" not found`,
			false,
		},
		{
			"forbidden",
			apierrors.NewForbidden(pods, "a", errors.New("no")),
			`Error from server (Forbidden): pods "a" is forbidden: no`,
			true,
		},
		{
			"unauthorized",
			apierrors.NewUnauthorized("x"),
			"error: You must be logged in to the server (Unauthorized)",
			true,
		},
		{
			"no reason",
			&watcherr.Error{Type: watcherr.Unavailable, Code: 500, Message: "list pods: broken"},
			"Error from server: list pods: broken",
			false,
		},
		{
			"refused by a source",
			&watcherr.Error{Type: watcherr.TooManyRequests, Code: http.StatusTooManyRequests, Message: "wait"},
			"Error from server (TooManyRequests): wait",
			false,
		},
		{
			"no answer at all",
			&watcherr.Error{Type: watcherr.Unavailable, Err: errors.New("no such host")},
			"Unable to connect to the server: 127.0.0.1:1: no such host",
			true,
		},
		{
			"refused by a proxy",
			&net.OpError{Op: "proxyconnect", Err: errors.New("dial tcp 127.0.0.1:2: connection refused")},
			"Unable to connect to the proxy: dial tcp 127.0.0.1:2: connection refused",
			true,
		},
	} {
		s := cmdutil.NewEnv(cmdutil.Process{Args: []string{"hark"}, Getenv: environment(nil).get})
		f := connect.Explain(s, &connect.ServerError{Host: "https://127.0.0.1:1", Err: tc.err})
		if f.Message != tc.want || f.Code != cmdutil.ExitError || (f.Try != "") != tc.try {
			t.Errorf("%s: %+v; want %q", tc.name, f, tc.want)
		}
	}
}

func TestExplain_showsARejectedWatchAsAnErrorFromTheServer(t *testing.T) {
	s := cmdutil.NewEnv(cmdutil.Process{Args: []string{"hark"}, Getenv: environment(nil).get})
	f := connect.Explain(s, &follow.RefusedError{
		Err: &watcherr.Error{Type: watcherr.Invalid, Code: 400, Message: "bad selector"},
	})
	if want := "Error from server (BadRequest): bad selector"; f.Message != want {
		t.Errorf("message %q; want %q", f.Message, want)
	}
}

func TestOneLine_joinsTheLinesOfAMessage(t *testing.T) {
	if got, want := cmdutil.OneLine("a\nb\r\n\nc\n"), "a; b; c"; got != want {
		t.Errorf("oneLine = %q; want %q", got, want)
	}
}
