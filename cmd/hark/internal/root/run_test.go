package root

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/runner"
	"github.com/gocampus/hark/harktest"
)

func init() {
	roles["by-name"] = byName
	roles["echo"] = func() { _, _ = io.Copy(os.Stdout, os.Stdin) }
	roles["env"] = func() {
		fmt.Println(os.Getenv("HARK_KEY"), os.Getenv("HARK_CAUSE"), os.Getenv("KUBECONFIG"))
	}
	roles["quiet"] = func() {}
	roles["refusing"] = func() { os.Exit(1) }
	roles["endless"] = func() { fmt.Println("begun"); time.Sleep(time.Hour) }
	roles["streaming"] = streaming
}

// byName is a program that acts by the name of the object.
func byName() {
	attempt, _ := strconv.Atoi(os.Getenv("HARK_ATTEMPT"))
	switch os.Getenv("HARK_NAME") {
	case "again":
		if attempt < 3 {
			os.Exit(75)
		}
	case "permanent":
		fmt.Fprintln(os.Stderr, "no such team")
		os.Exit(100)
	case "parks":
		writeResult(`{"park":"the quota is used up"}`)
		return
	case "fails":
		os.Exit(3)
	case "recovers":
		if attempt < 3 {
			os.Exit(1)
		}
	case "endless":
		time.Sleep(time.Hour)
	}
	fmt.Println("done with", os.Args[1:])
}

// streaming is a program for --stream. It crashes for some objects and prints the others.
func streaming() {
	in := bufio.NewReader(os.Stdin)
	for {
		line, err := in.ReadBytes('\n')
		if err != nil {
			return
		}

		var r struct {
			Key     struct{ Name string }
			Attempt int
			Object  struct{ Data map[string]string }
		}
		if err := json.Unmarshal(line, &r); err != nil {
			os.Exit(9)
		}

		if r.Key.Name == "crash" && r.Attempt < 3 {
			fmt.Fprintln(os.Stderr, "out of cheese")
			os.Exit(4)
		}
		fmt.Printf("saw %s %s\n", r.Key.Name, r.Object.Data["n"])
		answerDone(line)
	}
}

// writeResult writes the answer of a program. It avoids os.WriteFile, whose
// attempt to truncate a named pipe fails under Wine.
func writeResult(answer string) {
	file, err := os.OpenFile(os.Getenv("HARK_RESULT"), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		panic(err)
	}
	defer file.Close()

	if _, err := file.WriteString(answer); err != nil {
		panic(err)
	}
}

// answerDone answers a request with success, with or without --stream.
func answerDone(request []byte) { writeResult(doneAnswer(request)) }

func doneAnswer(request []byte) string {
	var r struct{ ID string }
	if err := json.Unmarshal(request, &r); err != nil {
		panic(err)
	}
	return fmt.Sprintf(`{"id":%q}`, r.ID)
}

// program returns the path of the test binary, and sets the environment so that
// the binary plays the given role when hark starts it.
func program(t *testing.T, role string) string {
	t.Helper()
	t.Setenv(childVariable, role)
	return os.Args[0]
}

// run starts "hark run" on the cluster.
func (c *cluster) run(args ...string) *live {
	c.t.Helper()
	h := hurried
	h.KillAfter = 50 * time.Millisecond
	return startWith(c.t, h, nil, append([]string{
		"hark", "run", "--kubeconfig", c.kubeconfig, "--backoff", "10ms..1s",
	}, args...)...)
}

func (c *cluster) createConfigMap(name, n string) *corev1.ConfigMap {
	c.t.Helper()
	m := &corev1.ConfigMap{
		Namespace: "default", Name: name,
		Data: map[string]string{"n": n},
	}
	c.do(c.Create(c.t.Context(), m))
	return m
}

func TestRun_handlesEachExitCode(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for _, name := range []string{"again", "permanent", "parks", "fails", "recovers", "good"} {
		c.createConfigMap(name, "1")
	}

	hark := c.run("configmaps", "--once", "--max-tries", "3", "--workers", "4",
		"--", program(t, "by-name"), "{kind}/{namespace}/{name}", "$HOME {other}")
	if code := hark.exit(); code != cmdutil.ExitError {
		t.Errorf("exit %d; want 1, for keys are parked", code)
	}

	for _, want := range []string{
		"] configmaps/default/good ADDED | done with [ConfigMap/default/good $HOME {other}]\n",
		"] configmaps/default/again ADDED, try 3 | done with",
		"] configmaps/default/recovers ADDED, try 3 | done with",
	} {
		if !strings.Contains(hark.out.String(), want) {
			t.Errorf("stdout lacks %q:\n%s", want, hark.out)
		}
	}

	for _, want := range []string{
		"Running " + filepath.Base(os.Args[0]) +
			" for changes of ConfigMap in namespace=default, Ctrl+C to end\n",
		"configmaps/default/again ADDED, try 2: the program asked for a retry, in 2",
		"] configmaps/default/permanent ADDED | no such team\n",
		"configmaps/default/permanent ADDED: parked until the object changes: exit code 100\n",
		"configmaps/default/parks ADDED: parked until the object changes: the quota is used up\n",
		"next try in 1", "ms: exit code 3\n",
		"configmaps/default/fails ADDED, try 3: parked until the object changes: exit code 3\n",
		"] 6 objects: 3 done, 3 parked (12 runs)\n" +
			"  parked: configmaps/default/fails, after 3 tries: exit code 3\n" +
			"  parked: configmaps/default/parks, after 1 try: the quota is used up\n" +
			"  parked: configmaps/default/permanent, after 1 try: exit code 100: no such team\n" +
			"error: 3 of 6 objects are not done\ntry: fix the program, then run it again\n",
	} {
		if !strings.Contains(hark.err.String(), want) {
			t.Errorf("stderr lacks %q:\n%s", want, hark.err)
		}
	}
}

func TestRun_endsAndRetriesARunAfterItsTimeout(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("endless", "1")
	hark := c.run("configmaps", "--once", "--max-tries", "2", "--timeout", "200ms", "--", program(t, "by-name"))
	if code := hark.exit(); code != cmdutil.ExitError {
		t.Errorf("exit %d; want 1", code)
	}

	for _, want := range []string{
		"ms: timed out after 200ms\n",
		"  parked: configmaps/default/endless, after 2 tries: timed out after 200ms\n",
	} {
		if !strings.Contains(hark.err.String(), want) {
			t.Errorf("stderr lacks %q:\n%s", want, hark.err)
		}
	}
}

func TestRun_continuesUntilItIsInterrupted(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	m := c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--", program(t, "env")).listens(1)
	hark.prints("| configmaps/default/a initial ")

	c.do(c.Change(t.Context(), m, func() { m.Data["n"] = "2" }))
	hark.prints("| configmaps/default/a watch")

	if code := hark.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0", code)
	}
	if !strings.Contains(hark.err.String(), "] 1 object: 1 done (2 runs)\n") {
		t.Errorf("no summary:\n%s", hark.err)
	}
}

func TestRun_endsRunsAfterTheGracePeriod(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--grace", "50ms", "--", program(t, "endless"))
	hark.prints("a ADDED | begun")

	if code := hark.interrupt(); code != cmdutil.ExitError {
		t.Errorf("exit %d; want 1", code)
	}
	for _, want := range []string{
		"configmaps/default/a ADDED: interrupted after ",
		"] 1 object: 0 done, 1 interrupted (1 run)\nerror: 1 of 1 object is not done\n",
	} {
		if !strings.Contains(hark.err.String(), want) {
			t.Errorf("stderr lacks %q:\n%s", want, hark.err)
		}
	}
}

func TestRun_passesTheObjectOfTheServer(t *testing.T) {
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	c.createConfigMap("a", "<1>")
	hark := c.run("configmaps", "--once", "--", program(t, "echo"))
	if code := hark.exit(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}

	got := normal(regexp.MustCompile(`"(resourceVersion|deadline)":"[^"]*"`).
		ReplaceAllString(hark.out.String(), `"$1":"…"`))
	want := `[hh:mm:ss] configmaps/default/a ADDED | {"schema":"hark.run/v1",` +
		`"key":{"apiVersion":"v1","kind":"ConfigMap","resource":"configmaps","namespace":"default","name":"a"},"type":"ADDED",` +
		`"object":{"apiVersion":"v1","data":{"n":"<1>"},"kind":"ConfigMap","metadata":{"creationTimestamp":"TIME","name":"a","namespace":"default","resourceVersion":"…","uid":"UID"}},` +
		`"last":null,"causes":[{"type":"ADDED","cause":"initial","resourceVersion":"…","time":"TIME"}],"merged":0,"attempt":1,"deadline":"…"}` + "\n"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestDryRun_showsCausesAndHidesSecrets(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	secret := &corev1.Secret{
		Namespace: "default", Name: "s",
		StringData: map[string]string{"password": "hunter2hunter2"},
	}
	c.do(c.Create(t.Context(), secret))

	hark := c.run("secrets", "--dry-run", "--", program(t, "by-name"), "a b", "{name}").listens(1)
	hark.prints("secrets/default/s: would run " + console.Quote(os.Args[0]) +
		" 'a b' s because of ADDED (initial)\n")

	c.do(c.Change(t.Context(), secret, func() { secret.Data["password"] = []byte("swordfish99") }))
	hark.prints(`    ~ data.password: "(REDACTED)" → "(REDACTED/CHANGED)"` + "\n")

	hark.interrupt()
	if strings.Contains(hark.out.String(), "done with") {
		t.Errorf("the program was run:\n%s", hark.out)
	}
}

func TestRun_keepsParkedKeysInAStateFile(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	m := c.createConfigMap("permanent", "1")
	state := filepath.Join(t.TempDir(), "state.json")
	args := []string{"configmaps", "--once", "--state", state, "--", program(t, "by-name")}

	// The parked object is skipped by the second command, and runs again in the
	// third, because it has changed.
	for i, want := range []string{"(1 run)", "(0 runs)", "(1 run)"} {
		if i == 2 {
			c.do(c.Change(t.Context(), m, func() { m.Data["n"] = "2" }))
		}
		hark := c.run(args...)
		if code := hark.exit(); code != cmdutil.ExitError || !strings.Contains(hark.err.String(), want) ||
			!strings.Contains(hark.err.String(),
				"parked: configmaps/default/permanent, after 1 try: exit code 100: no such team") ||
			!strings.HasSuffix(hark.err.String(),
				"try: fix the program, then run it again with --retry-parked\n") {
			t.Errorf("invocation %d: exit %d; want 1 and %q\n%s", i+1, code, want, hark.err)
		}
	}

	write(t, state, "a diary")
	if hark := c.run(args...); hark.exit() != cmdutil.ExitError ||
		!strings.Contains(hark.err.String(), "error: --state: "+state+": this is no state of hark run") {
		t.Errorf("a foreign file:\n%s", hark.err)
	}
}

func TestRun_survivesCrashesOfAStreamingProgram(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for _, name := range []string{"a", "b", "crash", "d"} {
		c.createConfigMap(name, "1")
	}

	hark := c.run("configmaps", "--once", "--stream", "--", program(t, "streaming"))
	if code := hark.exit(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}

	for _, name := range []string{"a", "b", "crash", "d"} {
		if !strings.Contains(hark.out.String(), "| saw "+name+" 1\n") {
			t.Errorf("%s was not seen:\n%s", name, hark.out)
		}
	}
	// The backoff of 10 ms has doubled after the second crash, and has some
	// jitter.
	if want := regexp.MustCompile(`, next try in 2[012]ms: exit code 4\n`); !want.MatchString(hark.err.String()) {
		t.Errorf("stderr lacks %q:\n%s", want, hark.err)
	}
}

func TestRun_handlesOnlyChangesThatMatchWhen(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	m := c.createConfigMap("a", "1")
	c.createConfigMap("b", "5")
	c.do(c.Create(t.Context(), &corev1.ConfigMap{
		Namespace: "default", Name: "empty",
	}))

	hark := c.run("configmaps", "--when", `int(object.data.n) > 3`, "--on", "add,update",
		"--", program(t, "by-name")).listens(1)
	hark.prints("configmaps/default/b ADDED | done")
	hark.says("configmaps/default/empty: --when failed, so the change is skipped: no such key: data\n" +
		"try: object != null && has(object.spec.x)")

	c.do(c.Change(t.Context(), m, func() { m.Data["n"] = "4" }))
	hark.prints("configmaps/default/a MODIFIED | done")

	hark.interrupt()
	if got := strings.Count(hark.out.String(), "done with"); got != 2 {
		t.Errorf("%d runs; want 2\n%s", got, hark.out)
	}
}

func TestRun_distinguishesKindsOfTheSameName(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("same", "1")
	c.createPod("same")
	hark := c.run("pods,configmaps", "--once", "--fair-by", "namespace", "--", program(t, "by-name"))
	if code := hark.exit(); code != cmdutil.ExitDone ||
		!strings.Contains(hark.out.String(), "pods/default/same ADDED") ||
		!strings.Contains(hark.out.String(), "configmaps/default/same ADDED") {
		t.Errorf("exit %d\n%s%s", code, hark.out, hark.err)
	}
}

func TestRun_speaksChinese(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("permanent", "1")
	hark := c.run("configmaps", "--once", "--lang", "zh", "--", program(t, "by-name"))
	hark.exit()
	for _, want := range []string{
		"namespace=default 的 ConfigMap 每次变化都运行",
		"ADDED：已搁置，对象变化后再运行：exit code 100",
		"1 个对象：完成 0、搁置 1（共运行 1 次）",
		"1 个对象中有 1 个没有完成",
	} {
		if !strings.Contains(hark.err.String(), want) {
			t.Errorf("stderr lacks %q:\n%s", want, hark.err)
		}
	}
}

func TestRun_endsWhenItsOutputCannotBeWritten(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("good", "1")
	hark := c.run("configmaps", "--", program(t, "by-name"))
	hark.out.fail(fmt.Errorf("no space left on device"))
	c.createConfigMap("more", "1")
	if code := hark.exit(); code != cmdutil.ExitError ||
		!strings.Contains(hark.err.String(), "error: no space left on device\n") {
		t.Errorf("exit %d\n%s", code, hark.err)
	}
}

func TestWithPrefix_replacesControlCharactersOnlyOnATerminal(t *testing.T) {
	if got, want := string(runner.WithPrefix("p| ", []byte("a\tb\x1b[2J\nc\n"), true)),
		"p| a    b\ufffd[2J\np| c\n"; got != want {
		t.Errorf("on a terminal %q; want %q", got, want)
	}
	if got, want := string(runner.WithPrefix("p| ", []byte("a\tb\x1b[2J\xff\nc\n"), false)),
		"p| a\tb\x1b[2J\xff\np| c\n"; got != want {
		t.Errorf("elsewhere %q; want %q", got, want)
	}
}

func TestCompletion_offersTypesThenFilesForRun(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	at := "--kubeconfig=" + c.kubeconfig

	if got := c.complete("run", at, "pods,deploy"); len(got) != 1 || got[0] != "pods,deployments.apps" {
		t.Errorf("types: %q", got)
	}

	if got := c.complete(
		"run", at, "pods", "--fair-by", "",
	); !slices.Equal(got, []string{"namespace", "label:", "none"}) {
		t.Errorf("--fair-by: %q", got)
	}

	after := run(t.Context(), nil, "hark", "__complete", "run", at, "pods", "--", "./scr").out

	// The directive ":0" lets the shell complete file names.
	if !strings.HasPrefix(after, ":0\n") {
		t.Errorf("after --: %q", after)
	}
}

func TestRun_doesNotTakeAnUnselectedObjectForDeleted(t *testing.T) {
	for on, want := range map[string]string{"delete": "", "delete,unselect": "UNSELECTED"} {
		c := newCluster(t, harktest.Options{})
		c.createConfigMap("leaves", "1")
		c.createConfigMap("goes", "1")
		r := c.run("configmaps", "-l", "!skip", "--on", on, "--workers", "1",
			"--", program(t, "env")).listens(1)

		leaves := &corev1.ConfigMap{
			Namespace: "default",
			Name:      "leaves",
			Labels:    map[string]string{"skip": ""},
		}
		goes := &corev1.ConfigMap{Namespace: "default", Name: "goes"}
		if err := errors.Join(c.Update(t.Context(), leaves), c.Delete(t.Context(), goes)); err != nil {
			t.Fatal(err)
		}
		r.prints("configmaps/default/goes DELETED")

		code := r.interrupt()
		_, after, _ := strings.Cut(r.out.String(), "default/leaves ")
		if got, _, _ := strings.Cut(after, " "); got != want || code != cmdutil.ExitDone {
			t.Errorf("--on %s: exit %d and type %q; want 0 and %q", on, code, got, want)
		}
	}
}
