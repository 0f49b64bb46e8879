//go:build unix

package hook

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func init() {
	roles["leavesPipe"] = func() {
		if err := unix.Mkfifo(os.Getenv(resultVariable), 0o600); err != nil {
			panic(err)
		}
	}
}

func TestOnce_failsIfTheResultIsAPipe(t *testing.T) {
	once := &Once{Command: command("leavesPipe"), Output: &collected{}}
	if _, err := once.Run(t.Context(), question("web")); !errors.Is(err, errBadAnswer) {
		t.Errorf("error %v; want an answer that is not valid", err)
	}
}
