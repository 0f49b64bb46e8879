package inspect

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/observe/dash"
)

func TestTop_goesOnAfterALostConnection(t *testing.T) {
	board := dash.New(dash.Options{Program: "web-operator"})
	var broken atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if broken.Load() {
			panic(http.ErrAbortHandler)
		}
		board.ServeHTTP(w, r)
	}))
	defer server.Close()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	s := cmdutil.NewEnv(cmdutil.Process{Getenv: func(string) string { return "" }, Hooks: cmdutil.Hooks{Poll: time.Millisecond}})
	reader, err := newDashReader(s, nil, []string{server.URL})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- reader.runTop(ctx, &screen{out: write, in: strings.NewReader("")})
		_ = write.Close()
	}()
	lines := bufio.NewReader(read)
	for _, c := range []struct {
		want string
		then func()
	}{
		{"web-operator", func() { broken.Store(true) }},
		{"connection to " + server.Listener.Addr().String() + " lost", func() { broken.Store(false) }},
		{"q: quit", cancel},
	} {
		for line := ""; !strings.Contains(line, c.want); {
			if line, err = lines.ReadString('\n'); err != nil {
				t.Fatalf("no %q: %v", c.want, err)
			}
		}
		c.then()
	}
	_, _ = io.Copy(io.Discard, lines)
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
