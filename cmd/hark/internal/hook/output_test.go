package hook

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

func init() {
	roles["reporting"] = func() {
		each(func(name string) string {
			if name == "die" {
				os.Exit(3)
			}
			fmt.Fprintln(os.Stderr, "saw", name)
			fmt.Println("saw", name)
			return "{}"
		})
	}
	roles["flooding"] = func() { fmt.Print(strings.Repeat("a line\n", 1<<18)) }
}

// labelled is an Output that keeps each line with its object.
type labelled struct {
	mu    sync.Mutex
	lines []string
}

func (l *labelled) Pass(r *Request, _ Channel, block []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(block) {
		l.lines = append(l.lines, r.Key.Name+": "+string(bytes.TrimSpace(line)))
	}
}

func (*labelled) Warn(Warning) {}

func TestStream_labelsOutputWithItsOwnObject(t *testing.T) {
	var out labelled
	s := &Stream{Command: command("reporting"), Output: &out}
	defer s.Close()

	for i := range 200 {
		if got := ask(t, s, fmt.Sprint("c", i)); got != "done" {
			t.Fatal(got)
		}
	}

	// The error must not quote the output of earlier runs.
	if got := ask(t, s, "die"); got != "exit code 3" {
		t.Errorf("%q; want only the exit code", got)
	}

	// Each run prints two lines, one on stderr and one on stdout.
	for i, line := range out.lines {
		if want := fmt.Sprintf("c%d: saw c%d", i/2, i/2); line != want {
			t.Errorf("%q; want %q", line, want)
		}
	}
	if len(out.lines) != 400 {
		t.Errorf("%d lines; want 400", len(out.lines))
	}
}

// stalled is an Output that blocks, like a stdout that nobody reads.
type stalled struct {
	reached chan struct{} // gets a value when Pass is called; room for one
	resume  chan struct{} // Pass returns once this is closed
}

func (s stalled) Pass(*Request, Channel, []byte) {
	select {
	case s.reached <- struct{}{}:
	default:
	}
	<-s.resume
}

func (stalled) Warn(Warning) {}

// The test needs a real program, because a pipe no longer has deadlines once a
// process has inherited it.
func TestRoundTrip_timesOutOnAFullOutputPipe(t *testing.T) {
	out := stalled{reached: make(chan struct{}, 1), resume: make(chan struct{})}
	flooding := command("flooding")
	program, err := startResident(flooding, flooding.Env, out)
	if err != nil {
		t.Fatal(err)
	}
	defer program.terminate(time.Second)
	defer close(out.resume)

	// Give the program time to fill the pipe again after the last read.
	<-out.reached
	time.Sleep(100 * time.Millisecond)

	result := make(chan error, 1)
	ctx := soon(t)
	go func() {
		_, err := program.roundTrip(ctx, question("a"), time.Second)
		result <- err
	}()

	select {
	case err := <-result:
		if !errors.Is(err, errTime) {
			t.Errorf("error %v; want the cause of the context", err)
		}
	case <-time.After(10 * time.Second):
		t.Error("roundTrip has outlasted its context")
	}
}

// Marks separate the output, however the pipe splits it. All other bytes are passed on.
func FuzzOutputReader_splitsAtMarks(f *testing.F) {
	f.Add([]byte("a\n|b|\n|"), uint64(1))
	f.Add([]byte("\x00\x00|\x00"), uint64(2))
	f.Add([]byte(strings.Repeat("x", 70_000)+"|y"), uint64(3))

	f.Fuzz(func(t *testing.T, output []byte, seed uint64) { // "|" represents a mark
		var passed bytes.Buffer
		e, err := newOutputReader(lineWriter{pass: func(block []byte) { passed.Write(block) }})
		if err != nil {
			t.Fatal(err)
		}

		// The reference gets each part in one write, without a pipe.
		var want bytes.Buffer
		plain := lineWriter{pass: func(block []byte) { want.Write(block) }}
		random := rand.New(rand.NewPCG(seed, 0))
		for i, part := range bytes.Split(output, []byte("|")) {
			if i > 0 {
				if err := e.flush(t.Context()); err != nil {
					t.Fatal(err)
				}
				plain.endLine()
				if !bytes.Equal(passed.Bytes(), want.Bytes()) {
					t.Fatalf("%.100q before mark %d; want %.100q", passed.Bytes(), i, want.Bytes())
				}
			}

			_, _ = plain.Write(part)
			for rest := part; len(rest) > 0; {
				n := 1 + random.IntN(len(rest))
				if _, err := e.pipe.WriteEnd.Write(rest[:n]); err != nil {
					t.Fatal(err)
				}
				rest = rest[n:]
			}
		}

		e.close()
		plain.endLine()
		if !bytes.Equal(passed.Bytes(), want.Bytes()) {
			t.Errorf("passed on %.100q; want %.100q", passed.Bytes(), want.Bytes())
		}
	})
}
