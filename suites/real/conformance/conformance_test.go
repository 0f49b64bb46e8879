package conformance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestMain(m *testing.M) {
	if isKubectl() {
		runKubectl()
	}
	os.Exit(m.Run())
}

func TestScenarios_getTheResponsesOfTheRealServer(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.scenario")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}

	comparison := newComparison(t, realServer(t), startHarktest(t))
	for _, file := range files {
		topic := strings.TrimSuffix(filepath.Base(file), ".scenario")
		for _, s := range readScenarios(t, file) {
			t.Run(topic+"/"+s.name, func(t *testing.T) {
				t.Parallel()
				comparison.run(t, topic, s)
			})
		}
	}
}

// These scenarios restart the real server, so they run one after another.
func TestCompaction_expiresVersionsLikeTheRealServer(t *testing.T) {
	t.Parallel()
	comparison := newComparison(t, compactingServer(t), startHarktest(t))
	for _, s := range readScenarios(t, "testdata/forgotten/compaction.scenario") {
		t.Run(s.name, func(t *testing.T) { comparison.run(t, "compaction", s) })
	}
}

// comparison runs scenarios with harktest and with a real server.
type comparison struct {
	actual, tested *server
	bin            string // a directory with kubectl
	known          []*difference
}

func newComparison(t *testing.T, actual, tested *server) *comparison {
	c := &comparison{
		actual: actual,
		tested: tested,
		bin:    t.TempDir(),
		known:  readDifferences(t, "testdata/differences.txt"),
	}
	if err := linkKubectl(c.bin); err != nil {
		t.Fatal(err)
	}
	return c
}

// run runs a scenario with both servers at the same time.
func (c *comparison) run(t *testing.T, topic string, s scenario) {
	var want *transcript
	var wantErr error
	var other sync.WaitGroup
	id := fmt.Sprintf("c%08x", rand.Uint32())
	other.Go(func() { want, wantErr = play(t, s, c.bin, c.actual, id) })
	got, err := play(t, s, c.bin, c.tested, id)
	other.Wait()
	if wantErr != nil {
		t.Fatalf("the real server: %v", wantErr)
	}
	if err != nil {
		t.Fatalf("harktest: %v\nthe real server:\n%s", err, strings.Join(want.lines(), "\n"))
	}

	wantLines, gotLines := want.lines(), got.lines()
	if os.Getenv("HARK_CONFORMANCE_PRINT") != "" {
		t.Log("the real server:\n" + strings.Join(wantLines, "\n"))
	}

	for _, d := range differencesOf(c.known, topic+"/"+s.name) {
		wantLines, gotLines = d.removeIgnoredLines(wantLines), d.removeIgnoredLines(gotLines)
	}
	if diff := diffLines(wantLines, gotLines); diff != "" {
		t.Errorf("the responses differ (- real server, + harktest; "+
			"the number is the step's line in the scenario file):\n%s", diff)
	}
}

// play runs a scenario in its own namespace.
func play(t *testing.T, s scenario, bin string, to *server, id string) (*transcript, error) {
	p := &player{
		server:  to,
		bin:     bin,
		home:    t.TempDir(),
		watches: map[string]*watch{},
		vars: map[string]string{
			"id": id, "ns": id, "core": "/api/v1/namespaces/" + id,
			"apps": "/apis/apps/v1/namespaces/" + id,
			"big":  strings.Repeat("x", 4<<20),
		},
	}

	ctx := t.Context()
	made, err := p.play(ctx, []step{
		{verb: "POST", target: "/api/v1/namespaces", body: `{"metadata":{"name":"{ns}"}}`},
	})
	if err != nil {
		return nil, err
	}
	if made.answers[0].status != "201 Created" {
		return nil, fmt.Errorf("namespace: %s", strings.Join(made.lines(), "\n"))
	}
	defer func() {
		// A failed deletion does no harm, because the next scenario uses
		// another namespace.
		_, _ = p.play(context.WithoutCancel(ctx), []step{
			{verb: "DELETE", target: "/api/v1/namespaces/{ns}"},
		})
	}()

	answers, err := p.play(ctx, s.steps)
	if err != nil {
		return nil, err
	}
	answers.normalize([]string{id, "ID"})
	return answers, nil
}

func readScenarios(t *testing.T, file string) []scenario {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	all, err := parseScenarios(string(text))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return all
}

func readDifferences(t *testing.T, file string) []*difference {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	all, err := parseDifferences(string(text))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return all
}
