package hook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

func init() {
	roles["answer"] = func() {
		asked := 0
		each(func(name string) string {
			asked++
			switch name {
			case "pid":
				return fmt.Sprintf(`{"error":"%d"}`, os.Getpid())
			case "requeue":
				return `{"requeueAfter":"30s"}`
			case "park":
				return ` {"park":"no such team"} `
			case "retry":
				return `{"retry":true}`
			case "error":
				return `{"error":"went wrong"}`
			case "both":
				return `{"park":"a","error":"b"}`
			case "log":
				fmt.Println("a line\n{\"level\":\"info\"}\n{")
			case "crash":
				fmt.Fprintln(os.Stderr, "out of cheese")
				os.Exit(7)
			case "leave":
				os.Exit(0)
			case "silent":
				time.Sleep(time.Hour)
			case "worker":
				return fmt.Sprintf(`{"error":"worker %s of %s, stream %s"}`,
					os.Getenv("HARK_WORKER"), os.Getenv("HARK_SCHEMA"), os.Getenv("HARK_STREAM"))
			case "indented":
				return "{\"park\":\n  \"no such team\"\n}\n"
			case "malformed":
				return `{"error":"a"b"}` + "\n"
			case "long":
				return `{"error":"` + strings.Repeat("x", 3*maxAnswer) + `"}` + "\n"
			}
			return `{}`
		})
		fmt.Fprintln(os.Stderr, "the end of", asked)
	}
	roles["closer"] = func() { // reads one request, and then closes its input
		var r Request
		_ = json.NewDecoder(os.Stdin).Decode(&r)
		_ = os.Stdin.Close()
		writeResult(withID("{}", r.ID))
		time.Sleep(time.Hour)
	}
}

func newStream(t *testing.T, role string) (*Stream, *collected) {
	t.Helper()
	out := &collected{}
	s := &Stream{Command: command(role), Output: out, KillAfter: 50 * time.Millisecond}
	t.Cleanup(func() { _ = s.Close() })
	return s, out
}

// ask runs a request and returns its outcome as a word.
func ask(t *testing.T, s *Stream, name string) string {
	t.Helper()
	result, err := s.Run(t.Context(), question(name))
	_, parks := errors.AsType[*ParkError](err)
	switch {
	case parks:
		return "park: " + err.Error()
	case err == ErrAgain:
		return "again"
	case err != nil:
		return err.Error()
	case result.RequeueAfter > 0:
		return "requeue " + result.RequeueAfter.String()
	}
	return "done"
}

func TestStream_turnsAnswersIntoOutcomes(t *testing.T) {
	invalid := notValid + ": "
	s, out := newStream(t, "answer")
	s.KillAfter = time.Minute // Close must let the program write its last line

	for _, tc := range [][2]string{
		{"a", "done"},
		{"requeue", "requeue 30s"},
		{"park", "park: no such team"},
		{"retry", "again"},
		{"error", "went wrong"},
		{"both", invalid + "park and error exclude each other"},
		{"log", "done"},
		{"a", "done"},
		{"worker", "worker 1 of hark.run/v1, stream 1"},
		{"indented", "park: no such team"},
		{"malformed", invalid + "JSON syntax error"},
		{"long", invalid + "it is longer than 64 KiB"},
		{"a", "done"},
	} {
		got, _, _ := strings.Cut(ask(t, s, tc[0]), " near byte")
		if got != tc[1] {
			t.Errorf("%s: %s; want %s", tc[0], got, tc[1])
		}
	}

	_ = s.Close()
	if want := "a line\n{\"level\":\"info\"}\n{\n"; out.stdout() != want ||
		out.stderr() != "the end of 13\n" {
		t.Errorf("passed on %q and %q; want %q, and that one program answered all",
			out.stdout(), out.stderr(), want)
	}
}

func TestStream_failsAtACrashAndStartsANewProgram(t *testing.T) {
	s, _ := newStream(t, "answer")
	first := ask(t, s, "pid")

	for _, tc := range [][2]string{
		{"crash", "exit code 7: out of cheese"}, {"a", "done"}, {"leave", errNoAnswer.Error()}, {"a", "done"},
	} {
		got, _, _ := strings.Cut(ask(t, s, tc[0]), " near byte")
		if got != tc[1] {
			t.Errorf("%s: %s; want %s", tc[0], got, tc[1])
		}
	}

	if second := ask(t, s, "pid"); second == first {
		t.Errorf("the program is still %s", first)
	}
}

func TestStream_delaysNoRequestForEarlierCrashes(t *testing.T) {
	s, _ := newStream(t, "answer")

	// Pauses that grow with each crash would add up to more than this.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 15 {
		_, err := s.Run(ctx, question("crash"))
		if _, hasExited := errors.AsType[*ExitError](err); !hasExited {
			t.Fatalf("error %v; want the exit code", err)
		}
	}

	if _, err := s.Run(ctx, question("a")); err != nil {
		t.Error(err)
	}
}

func TestStream_prefersTheRunningProgramThatWasUsedLast(t *testing.T) {
	s, _ := newStream(t, "answer")
	slots := []*streamSlot{s.acquireSlot(), s.acquireSlot(), s.acquireSlot()}
	for _, slot := range slots[:2] {
		if err := s.ensureRunning(slot); err != nil {
			t.Error(err)
		}
	}
	for _, slot := range slots {
		s.releaseSlot(slot)
	}

	for range 2 {
		if got := ask(t, s, "worker"); !strings.HasPrefix(got, "worker 2 ") {
			t.Errorf("%s; want worker 2", got)
		}
	}
}

func TestStream_timesOutWithoutAnAnswer(t *testing.T) {
	s, _ := newStream(t, "answer")
	before := ask(t, s, "pid")

	if _, err := s.Run(soon(t), question("silent")); !errors.Is(err, errTime) || !errors.Is(err, ErrSilent) {
		t.Errorf("error %v; want the cause, and the question of flushing", err)
	}

	if after := ask(t, s, "pid"); after == before || after == "done" {
		t.Errorf("answered by %s, after %s; want another program", after, before)
	}
}

func TestStream_timesOutOnAnUnreadRequest(t *testing.T) {
	s, _ := newStream(t, "endless")
	r := question("a")
	r.Object["huge"] = strings.Repeat("x", 1<<20) // exceeds the buffer of a pipe
	if _, err := s.Run(soon(t), r); !errors.Is(err, errTime) || !errors.Is(err, ErrSilent) {
		t.Errorf("error %v; want the cause, and the question of flushing", err)
	}
}

func TestStream_replacesAProgramThatClosesItsInput(t *testing.T) {
	s, _ := newStream(t, "closer")
	if got := ask(t, s, "a"); got != "done" {
		t.Errorf("%s; want done", got)
	}
	if got := ask(t, s, "a"); got == "done" {
		t.Error("a program without input has answered")
	}
	if got := ask(t, s, "a"); got != "done" {
		t.Errorf("%s; want done by a new program", got)
	}
}

func TestStream_givesConcurrentRunsTheirOwnPrograms(t *testing.T) {
	const workers = 4
	s, _ := newStream(t, "answer")

	pids := make(chan string, workers)
	var running sync.WaitGroup
	for range workers {
		// No slot is released before the end of the test, so each run gets its own.
		streamSlot := s.acquireSlot()
		running.Go(func() {
			if err := s.ensureRunning(streamSlot); err != nil {
				t.Error(err)
			}
			text, err := streamSlot.program.roundTrip(t.Context(), question("pid"), time.Second)
			if err != nil {
				t.Error(err)
				return
			}
			_, err = question("pid").resultOfAnswer(text, "en")
			pids <- err.Error()
		})
		t.Cleanup(func() { s.releaseSlot(streamSlot); s.Close() })
	}
	running.Wait()
	close(pids)

	different := map[string]bool{}
	for pid := range pids {
		different[pid] = true
	}
	if len(different) != workers {
		t.Errorf("%d programs; want %d", len(different), workers)
	}
}
