package root

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

func init() {
	roles["logging"] = func() { // logs to stderr, like examples/image_tags.py
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			var r struct{ Key struct{ Name string } }
			if json.Unmarshal(in.Bytes(), &r) != nil {
				os.Exit(9)
			}
			fmt.Fprintln(os.Stderr, "saw", r.Key.Name)
			answerDone(in.Bytes())
		}
	}

	roles["misdirected"] = func() { // answers on stdout, and without an id
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			fmt.Println("{}")
			writeResult("{}\n")
		}
	}

	// This program never answers, like one that does not flush its output.
	roles["unflushed"] = func() {
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		}
	}
}

func TestRun_streamLabelsStderrWithItsOwnObject(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for i := range 60 {
		c.createConfigMap(fmt.Sprintf("c%d", i), "1")
	}

	hark := c.run("configmaps", "--once", "--stream", "--", program(t, "logging"))
	if code := hark.exit(); code != cmdutil.ExitDone {
		t.Fatalf("exit %d; want 0\n%s", code, hark.err)
	}

	right := 0
	for line := range strings.Lines(hark.err.String()) {
		if label, name, ok := strings.Cut(line, " | saw "); ok &&
			strings.Contains(label, "/"+strings.TrimSpace(name)+" ") {
			right++
		}
	}
	if right != 60 {
		t.Errorf("%d of 60 lines stand under their object\n%s", right, hark.err)
	}
}

func TestRun_streamAsksWhetherTheProgramFlushes(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--once", "--stream", "--timeout", "100ms", "--max-tries", "1",
		"--", program(t, "unflushed"))
	hark.exit()
	if want := "timed out after 100ms: no answer with the request's id came in $HARK_RESULT; " +
		"does the program flush it, " +
		"and is its JSON complete?"; !strings.Contains(hark.err.String(), want) {
		t.Errorf("stderr lacks %q:\n%s", want, hark.err)
	}
}

func TestRun_streamExplainsAnswersThatDoNotCount(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--stream", "--grace", "1ms", "--", program(t, "misdirected"))
	hark.says("hark reads answers only from $HARK_RESULT\ntry: write the answer to the path in $HARK_RESULT")
	hark.says(`ignored an answer in $HARK_RESULT: it lacks the "id"`)
	hark.interrupt()
}

func init() {
	roles["stray-answers"] = func() {
		request, _ := bufio.NewReader(os.Stdin).ReadBytes('\n')
		writeResult(strings.Repeat("{}\n", 1000) + doneAnswer(request))
	}
}

func TestStream_warnsOnlyOnceOfStrayAnswers(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--once", "--stream", "--", program(t, "stray-answers"))
	hark.exit()
	if warnings := strings.Count(hark.err.String(), "ignored an answer"); warnings != 1 {
		t.Errorf("%d warnings; want 1", warnings)
	}
}
