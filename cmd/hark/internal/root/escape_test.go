package root

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

func TestOutput_hasNoEscapeSequencesOfATenant(t *testing.T) {
	// This name would set the title of a terminal and clear its screen.
	const name = "esc\x1b]0;x\a\u009b2J\x7f"
	check := func(what, output string) {
		t.Helper()
		if !strings.Contains(output, "esc") || strings.ContainsAny(output, "\x1b\a\u009b\x7f") {
			t.Errorf("%q prints %q", what, output)
		}
	}

	c := newCluster(t, harktest.Options{})
	t.Setenv("KUBECONFIG", c.kubeconfig)
	for _, name := range []string{name, "escape"} {
		c.do(c.Create(t.Context(), &rbacv1.Role{
			Namespace: "default", Name: name,
		}))
	}

	for _, format := range []string{"--diff", "-oname", "-ojson", "-oyaml"} {
		hark := c.watch("roles", format).listens(1)
		hark.interrupt()
		check(format, hark.out.String())
	}

	board := dash.New(dash.Options{Program: name})
	board.Attach(shownKeys{name: name, keys: []telemetry.KeyStatus{
		{Key: watch.Key{Namespace: "a", Name: name}, State: telemetry.Parked, Error: name},
	}})
	server := httptest.NewServer(board)
	defer server.Close()

	for _, args := range [][]string{
		{"inspect", server.URL},
		{"inspect", server.URL, "-ojson"},
		{"inspect", server.URL, name + "/a/" + name},
		{"run", "roles", "--once", "--max-tries=1", "--", program(t, "refusing")},
		{"__complete", "watch", "roles", ""},
	} {
		got := run(t.Context(), nil, append([]string{"hark"}, args...)...)
		check(strings.Join(args, " "), got.out+got.err)
	}
}

func TestInspect_escapesAKeyToFetchItsStack(t *testing.T) {
	const id = "roles/a/100%?#"
	documents := map[string]any{
		"/api/state": dashapi.Status{
			Schema:    dashapi.Schema,
			Attention: []dashapi.Attention{{Running: []string{id}}},
		},
		"/api/keys/" + id: dashapi.KeyDetails{Stack: "main.reconcile"},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(documents[r.URL.Path])
	}))
	defer server.Close()

	got := run(t.Context(), nil, "hark", "inspect", server.URL)
	if !strings.Contains(got.out, "main.reconcile") {
		t.Errorf("the overview lacks the stack:\n%s%s", got.out, got.err)
	}
}
