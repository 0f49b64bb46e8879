package root

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

// The body is compressed, so the limit must count what it expands to.
func TestInspect_refusesAHugeAnswer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		body := gzip.NewWriter(w)
		defer body.Close()
		_, _ = io.WriteString(body, `{"program":"`+strings.Repeat("a", 33<<20)+`"}`)
	}))
	defer server.Close()

	for lang, want := range map[string]string{"en": "limit of 32 MiB", "zh": "32 MiB 的上限"} {
		got := run(t.Context(), nil, "hark", "inspect", "--lang", lang, server.URL)
		if got.code != cmdutil.ExitError || !strings.Contains(got.err, want) {
			t.Errorf("%s\nwant an error with %s", got, want)
		}
	}
}
