//go:build unix

package hook

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func init() {
	roles["leavesPipe"] = func() {
		if err := unix.Mkfifo(os.Getenv(resultVariable), 0o600); err != nil {
			panic(err)
		}
	}

	// This role runs the role in its argument, and prints the error. Neither process
	// can write a byte to a file, but both can create files, as on a full disk.
	roles["onFullDisk"] = func() {
		if err := unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{}); err != nil {
			panic(err)
		}
		once := &Once{Command: command(os.Args[1]), Output: &collected{}}
		_, err := once.Run(context.Background(), question("web"))
		fmt.Println(err)
	}
	roles["ignoresWriteError"] = func() {
		_ = os.WriteFile(os.Getenv(resultVariable), []byte(`{"requeueAfter":"1s"}`), 0o600)
	}
	roles["givesNoAnswer"] = func() {}
}

func TestOnce_failsIfTheResultIsAPipe(t *testing.T) {
	once := &Once{Command: command("leavesPipe"), Output: &collected{}}
	if _, err := once.Run(t.Context(), question("web")); !strings.HasPrefix(fmt.Sprint(err), notValid) {
		t.Errorf("error %v; want an answer that is not valid", err)
	}
}

func TestOnce_failsOnAFullDiskOnlyIfTheAnswerIsEmpty(t *testing.T) {
	for role, want := range map[string]string{"ignoresWriteError": "it is empty", "givesNoAnswer": "<nil>"} {
		output := &collected{}
		once := &Once{Command: command("onFullDisk", role), Output: output}
		if _, err := once.Run(t.Context(), question("web")); err != nil {
			t.Fatal(err)
		}
		if got := output.stdout(); !strings.Contains(got, want) {
			t.Errorf("%s: the error is %q; want %q", role, got, want)
		}
	}
}
