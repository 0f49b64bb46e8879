package root

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// inOrder returns the first pattern that does not follow the previous ones, or "".
func inOrder(text string, patterns []string) (missing string) {
	for _, pattern := range patterns {
		at := regexp.MustCompile(pattern).FindStringIndex(text)
		if at == nil {
			return pattern
		}
		text = text[at[1]:]
	}
	return ""
}

// demoInEnglish has patterns that the output of the demo must match, in order.
var demoInEnglish = []string{
	`(?m)^kubeconfig: .+\.kubeconfig$`,
	`1/7 A pod is created`,
	`(?m)^Watching Pod events in namespace=default, Ctrl\+C to quit$`,
	`(?m)^\$ kubectl run tmp --image=nginx:1.27$`,
	`(?m)^\[\d\d:\d\d:\d\d\] Added    default/tmp$`,
	`(?m)^\[\d\d:\d\d:\d\d\] Modified default/tmp phase=Pending$`,
	`(?m)^\[\d\d:\d\d:\d\d\] Modified default/tmp phase=Running$`,
	`(?m)^\$ kubectl delete pod tmp$`,
	`(?m)^\[\d\d:\d\d:\d\d\] Modified default/tmp phase=Running deleting$`,
	`(?m)^\[\d\d:\d\d:\d\d\] Deleted  default/tmp$`,
	`2/7 A burst: 1000 changes to the one key default/burst`,
	`1000 changes in \S+: 1000 events arrived, the handler added the key \d+ times, the worker ran \d+ times. Its last run read change 1000\.\nThe informer's handler only adds the key to the workqueue`,
	`3/7 A key that fails is retried: default/flaky needs configmaps/flaky-input`,
	`try 1 failed: configmaps "flaky-input" not found`,
	`try 2, \S+ later, failed: configmaps "flaky-input" not found`,
	`(?m)^\$ kubectl create configmap flaky-input$`,
	`try 3, \S+ later, succeeded`,
	`4/7 A controller`,
	`(?m)^\$ kubectl create deployment web --image=nginx:1.27$`,
	`(?m)^\[\d\d:\d\d:\d\d\] Added    Deployment default/web ready=0/1$`,
	`(?m)^\[\d\d:\d\d:\d\d\] Modified Deployment default/web ready=1/1$`,
	`controller: started`,
	`controller: default/web has replicas=1, wants 3: calling the API`,
	`(?m)^\[\d\d:\d\d:\d\d\] Modified Deployment default/web ready=1/3 updated=1 observed=1/2$`,
	`(?m)^\[\d\d:\d\d:\d\d\] Modified Deployment default/web ready=3/3$`,
	`5/7 A new object overtakes a backlog`,
	`(?m)^\$ kubectl -n backlog create configmap new$`,
	`backlog/new ran after \S+, ahead of [1-9]\d* old object`,
	`6/7 A late watch`,
	`6 with client-go, 3 with Hark`,
	// The heaps of so few pods are mostly noise. Package tour tests the figures.
	`7/7 Memory`,
	`client-go: 50 pods take \S+ MiB`,
	`Hark: 50 pods take \S+ MiB`,
	`Try it yourself:`,
	`Two keys fail on purpose\. The dashboard shows why: http://127\.0\.0\.1:\d+/#token=`,
	`lessons/README\.md`,
}

var demoInChinese = []string{
	`(?m)^kubeconfig: .+\.kubeconfig$`,
	`1/7 一个 Pod 创建、运行、删除`,
	`(?m)^监听 namespace=default 的 Pod 事件，Ctrl\+C 退出$`,
	`Added    default/tmp\n`,
	`phase=Pending\n`,
	`phase=Running\n`,
	`Deleted  default/tmp\n`,
	`2/7 短时间内的大量变化`,
	`内修改 1000 次：收到 1000 个事件，回调入队 \d+ 次，worker 只运行了 \d+ 次；最后一次读到的是第 1000 次修改`,
	`3/7 失败自动重试`, `第 1 次失败`, `第 2 次失败`, `第 3 次成功`,
	`4/7 一个控制器`, `控制器：default/web 现有 replicas=1，期望 3`, `ready=3/3\n`,
	`5/7 新对象不必等待积压`, `排在 [1-9]\d* 个旧对象之前`,
	`6/7 watch 延迟`, `client-go 6 个，Hark 3 个`,
	`7/7 内存`, `client-go：50 个 Pod 占用`, `Hark：50 个 Pod 占用`,
	`自己试试`, `Informer 与 Workqueue .*lessons/README\.zh\.md`,
}

func TestDemo_showsAllParts(t *testing.T) {
	for lang, want := range map[string][]string{"en": demoInEnglish, "zh": demoInChinese} {
		t.Run(lang, func(t *testing.T) {
			hark := start(t, nil, "hark", "demo", "--lang", lang)
			hark.until(hark.out, "end of the play", func(text string) bool { return inOrder(text, want) == "" })

			path := kubeconfigOf(t, hark)
			info, err := os.Stat(path)
			if err != nil || testenv.HasPermissionBits(t) && info.Mode().Perm()&0o077 != 0 {
				t.Errorf("kubeconfig: %v, %v", info, err)
			}

			config, err := clientcmd.BuildConfigFromFlags("", path)
			if err != nil {
				t.Fatal(err)
			}
			if code := get(t, config.Host+"/api/v1/secrets"); code != http.StatusUnauthorized {
				t.Errorf("/api/v1/secrets without the token: %d; want %d", code, http.StatusUnauthorized)
			}

			if code := hark.interrupt(); code != cmdutil.ExitDone || hark.err.String() != "" {
				t.Errorf("exit %d; stderr:\n%s", code, hark.err)
			}
			if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the kubeconfig is left: %v", err)
			}
		})
	}
}

// Each kind has its own watch, and the controller has another one. The demo must still print them
// in order.
func TestDemo_showsCausesBeforeEffects(t *testing.T) {
	randtest.SkipIfShort(t)
	hark := start(t, nil, "hark", "demo")
	hark.prints("Try it yourself")
	_, part, _ := strings.Cut(hark.out.String(), "4/7 ")

	running, added := 0, 0
	scaled, inOrder := false, false
	for line := range strings.Lines(part) {
		switch {
		case strings.Contains(line, "Added    Deployment default/web ready=0/1\n"):
			inOrder = true
		case strings.Contains(line, "controller: default/web has replicas=1") && running != 1,
			strings.Contains(line, "Added    default/web-") && (!inOrder || added > 0 && !scaled),
			strings.Contains(line, "ready=1/1\n") && running < 1,
			strings.Contains(line, "ready=3/3\n") && running < 3:
			t.Errorf("%q comes too early in\n%s", line, part)
		case strings.Contains(line, "Added    default/web-"):
			added++
		case strings.Contains(line, "phase=Running\n"):
			running++
		case strings.Contains(line, "Deployment default/web ready=1/3"):
			scaled = true
		}
	}

	if added != 3 || running != 3 {
		t.Errorf("%d pods came, %d run; want 3, 3:\n%s", added, running, part)
	}
}

func TestDemo_showsItsRemainingTime(t *testing.T) {
	randtest.SkipIfShort(t)
	hark := start(t, nil, "hark", "demo", "--for", "1h")
	hark.prints("Changes of pods and Deployments in the namespace default appear here")
	hark.prints("It continues for another ")
	hark.prints(" (--for 1h0m0s). Ctrl+C to quit\n")

	hark.interrupt()
	if strings.Contains(hark.out.String(), "Time is up") {
		t.Errorf("says after Ctrl+C that the time is up:\n%s", hark.out)
	}
}

func TestDemo_namesAFolderThatCannotBeWritten(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "none")
	for _, name := range []string{"TMPDIR", "TMP", "TEMP"} {
		t.Setenv(name, missing)
	}

	got := run(t.Context(), nil, "hark", "demo")
	want := "\ntry: TMPDIR=DIR hark demo, with a writable directory; " + missing + " is not writable\n"
	if got.code != cmdutil.ExitError ||
		!strings.HasPrefix(got.err, "error: kubeconfig: ") ||
		!strings.HasSuffix(got.err, want) {
		t.Errorf("%s; want %q at the end", got, want)
	}
}

func TestDemo_quotesThePathInItsCommands(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "my files")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"TMPDIR", "TMP", "TEMP"} {
		t.Setenv(name, dir)
	}

	hark := start(t, nil, "hark", "demo")
	hark.prints(" get pods -w")

	quote := "'"
	if runtime.GOOS == "windows" {
		quote = `"`
	}
	want := "kubectl --kubeconfig " + quote + kubeconfigOf(t, hark) + quote + " get pods"
	if !strings.Contains(hark.out.String(), want) {
		t.Errorf("the output lacks %q:\n%s", want, hark.out)
	}
}

func kubeconfigOf(t *testing.T, hark *live) string {
	t.Helper()
	found := regexp.MustCompile(`(?m)^kubeconfig: (.+)$`).FindStringSubmatch(hark.out.String())
	if found == nil {
		t.Fatalf("no kubeconfig in\n%s", hark.out)
	}
	return found[1]
}

func TestDemo_mergesABurstOfChanges(t *testing.T) {
	randtest.SkipIfShort(t)
	hark := start(t, nil, "hark", "demo")
	hark.prints("Its last run read change")

	found := regexp.MustCompile(`the worker ran (\d+) times`).FindStringSubmatch(hark.out.String())

	// How many changes are merged depends on the speed of the computer, so the
	// bounds are wide.
	if runs, err := strconv.Atoi(found[1]); err != nil || runs == 0 || runs >= 1000 {
		t.Errorf("%s runs for 1000 changes", found[1])
	}
}

func TestDemo_reactsToChangesOfTheUser(t *testing.T) {
	randtest.SkipIfShort(t)
	hark := start(t, nil, "hark", "demo")
	hark.prints("Ctrl+C to quit\n")
	hark.prints("Try it yourself")

	config, err := clientcmd.BuildConfigFromFlags("", kubeconfigOf(t, hark))
	if err != nil {
		t.Fatal(err)
	}
	api, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := api.CoreV1().Pods("default").Create(
		t.Context(), pod("hello"), metav1.CreateOptions{},
	); err != nil {
		t.Fatal(err)
	}
	hark.prints("Modified default/hello phase=Running\n")

	if err := api.CoreV1().Pods("default").Delete(t.Context(), "hello", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	hark.prints("Deleted  default/hello\n")

	// The demo's controller scales the Deployment back to three replicas.
	const healed = "has replicas=3: nothing to do"
	before := strings.Count(hark.out.String(), healed)
	patch := []byte(`{"spec":{"replicas":1}}`)
	if _, err := api.AppsV1().Deployments("default").Patch(
		t.Context(), "web", types.MergePatchType, patch, metav1.PatchOptions{},
	); err != nil {
		t.Fatal(err)
	}
	hark.until(hark.out, "the controller's answer", func(text string) bool {
		return strings.Count(text, healed) > before
	})
}

func TestDemo_canBeInterruptedWhileItGeneratesPods(t *testing.T) {
	randtest.SkipIfShort(t)
	hooks := hurried
	hooks.DemoPods = 20_000
	hark := startWith(t, hooks, nil, "hark", "demo")
	hark.prints("7/7 ")

	if code := hark.interrupt(); code != cmdutil.ExitDone || hark.err.String() != "" {
		t.Errorf("exit %d; stderr:\n%s", code, hark.err)
	}
}

func TestDemo_endsInTimeAndCleansUp(t *testing.T) {
	slow := cmdutil.Hooks{DemoPause: time.Hour}
	hark := startWith(t, slow, nil, "hark", "demo", "--for", "1s")
	if code := hark.exit(); code != cmdutil.ExitDone || !strings.Contains(hark.out.String(), "Time is up") {
		t.Errorf("exit %d:\n%s%s", code, hark.out, hark.err)
	}
	if _, err := os.Stat(kubeconfigOf(t, hark)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the kubeconfig is left: %v", err)
	}
}

func TestDemo_endsWithoutAnErrorWhenItsOutputIsClosed(t *testing.T) {
	hark := start(t, nil, "hark", "demo")
	hark.prints("kubeconfig: ")
	path := kubeconfigOf(t, hark)

	hark.out.fail(brokenPipeError(t))
	if code := hark.exit(); code != cmdutil.ExitDone || hark.err.String() != "" {
		t.Errorf("exit %d; stderr:\n%s", code, hark.err)
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the kubeconfig is left: %v", err)
	}
}
