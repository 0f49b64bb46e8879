package logs

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
)

func TestAdapt_leavesTheUsersLoggerAlone(t *testing.T) {
	var line string
	users := funcr.New(func(_, args string) { line = args }, funcr.Options{LogCaller: funcr.All})
	ctx := NewContext(t.Context(), Adapt(slog.New(logr.ToSlogHandler(users))))

	Adapt(FromContext(ctx)).Warn("watch failed", "reason", "refused")
	if !strings.Contains(line, `"error"=`) || !strings.Contains(line, "refused") {
		t.Errorf("the warning is not logged as an error: %s", line)
	}

	users.Info("the user's own line")
	if !strings.Contains(line, "logs_test.go") {
		t.Errorf("the line names the wrong caller: %s", line)
	}
}
