package manager

import (
	"log/slog"
	"strings"
	"testing"
)

func TestInformerLogHandler_silencesDerivedLoggers(t *testing.T) {
	var out strings.Builder
	done := make(chan struct{})
	log := slog.New(informerLogHandler{
		Handler: slog.NewTextHandler(&out, nil),
		manager: &Manager{runs: []<-chan struct{}{done}},
	}).WithGroup("cache").With("watch", "pods")

	log.Warn("running")
	close(done)
	log.Warn("stopped")

	if got := out.String(); !strings.HasSuffix(got, "msg=running cache.watch=pods\n") {
		t.Errorf("got %q; want only the first line, with its attribute", got)
	}
}
