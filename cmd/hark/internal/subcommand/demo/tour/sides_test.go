package tour

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

// newTestPlayer returns a player without a cluster, and its output.
func newTestPlayer() (*player, *strings.Builder) {
	out := new(strings.Builder)
	env := cmdutil.NewEnv(cmdutil.Process{Out: out, Getenv: func(string) string { return "" }})
	return &player{options: Options{Pods: defaultPods}, screen: &screen{Output: env.Stdout}}, out
}

// playPart plays a part in virtual time, and returns its output. It fails if
// the part leaves a task running.
func playPart(t *testing.T, part func(*player, context.Context, *taskGroup) error) string {
	t.Helper()
	p, out := newTestPlayer()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)

		tasks := &taskGroup{cancel: cancel}
		if err := part(p, ctx, tasks); err != nil {
			t.Error(err)
		}
		tasks.running.Wait()
	})
	return out.String()
}

func TestPlayLateWatch_createsTooManyPodsOnlyOnClientGo(t *testing.T) {
	out := playPart(t, (*player).playLateWatch)
	for _, want := range []string{"6 with client-go, 3 with Hark", "created 3 too many"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
}

// This test measures the heap of the process, so it must not call t.Parallel.
func TestPlayMemory_doesNotFlatterHark(t *testing.T) {
	out := playPart(t, (*player).playMemory)
	t.Log(out)

	found := regexp.MustCompile(`Hark needs (\d+)%`).FindStringSubmatch(out)
	if found == nil {
		t.Fatal("no verdict")
	}
	if percent, _ := strconv.Atoi(found[1]); percent < 15 || percent > 40 {
		t.Errorf("Hark needs %d%%; want between the benchmark's 15%% and 40%%", percent)
	}
}

func TestVerdicts_claimOnlyWhatWasMeasured(t *testing.T) {
	for name, printVerdict := range map[string]func(*player){
		"both are right":  func(p *player) { p.printLateWatchVerdict(3, 3) },
		"both are wrong":  func(p *player) { p.printLateWatchVerdict(6, 6) },
		"too few pods":    func(p *player) { p.printLateWatchVerdict(6, 2) },
		"equal heaps":     func(p *player) { p.printMemoryVerdict(20, 20) },
		"the heap shrank": func(p *player) { p.printMemoryVerdict(20, -1) },
	} {
		p, out := newTestPlayer()
		printVerdict(p)
		if !strings.HasSuffix(out.String(), "This run shows no advantage for Hark.\n") {
			t.Errorf("%s: %s", name, out)
		}
	}
}
