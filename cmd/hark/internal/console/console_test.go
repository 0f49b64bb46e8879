package console

import "testing"

func TestQuote_quotesPathsForTheShell(t *testing.T) {
	for path, want := range map[string]string{
		"/tmp/a-b_c.kubeconfig": "/tmp/a-b_c.kubeconfig", "": "''", "/my config": "'/my config'",
		"/it's": `'/it'\''s'`, "/$HOME": "'/$HOME'", "/监听": "'/监听'", "a;b": "'a;b'",
	} {
		if got := Quote(path); got != want {
			t.Errorf("Quote(%q) = %s; want %s", path, got, want)
		}
	}
}
