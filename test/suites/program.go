package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// testBinary is the compiled tests of a package.
type testBinary struct {
	file   string
	source string // the package's folder, where its tests run
	ginkgo bool
}

// buildTests compiles the tests of a suite.
func buildTests(ctx context.Context, folder string, s suite) (*testBinary, error) {
	source, err := prepareControllerRuntime(ctx, folder)
	if err != nil {
		return nil, err
	}
	p := &testBinary{
		file:   filepath.Join(filepath.Dir(source), strings.ReplaceAll(s.name, "/", "-")+".test"),
		source: filepath.Join(source, "pkg", filepath.FromSlash(s.name)),
	}
	if _, err := os.Stat(p.file); errors.Is(err, fs.ErrNotExist) {
		if _, err := commandOutput(ctx, p.source, "go", "test", "-c", "-vet=off", "-mod=mod", "-ldflags=-s -w", "-o", p.file, "."); err != nil {
			return nil, err
		}
	}
	flags, _ := exec.CommandContext(ctx, p.file, "-help").CombinedOutput()
	p.ginkgo = bytes.Contains(flags, []byte("ginkgo.json-report"))
	return p, nil
}

// prepareControllerRuntime copies the module into the folder, where tests may write, and returns the copy.
// It raises the copy's requirements to Hark's, so that the libraries are compiled once.
func prepareControllerRuntime(ctx context.Context, folder string) (string, error) {
	source := filepath.Join(folder, "source")
	if _, err := os.Stat(source); err == nil {
		return source, nil
	}
	answer, err := commandOutput(ctx, ".", "go", "mod", "download", "-json", module)
	if err != nil {
		return "", err
	}
	var downloaded struct{ Dir string }
	if err := json.Unmarshal([]byte(answer), &downloaded); err != nil {
		return "", err
	}
	unfinished := filepath.Join(folder, "unfinished")
	if err := errors.Join(os.RemoveAll(unfinished), os.CopyFS(unfinished, os.DirFS(downloaded.Dir))); err != nil {
		return "", err
	}
	versions, err := commandOutput(ctx, ".", "go", "list", "-m", "-f", "{{if and .Version (not .Replace)}}-require={{.Path}}@{{.Version}}{{end}}", "all")
	if err != nil {
		return "", err
	}
	edit := []string{"mod", "edit"}
	for require := range strings.FieldsSeq(versions) {
		if !strings.HasPrefix(require, "-require="+module+"@") {
			edit = append(edit, require)
		}
	}
	if _, err := commandOutput(ctx, unfinished, "go", edit...); err != nil {
		return "", err
	}
	return source, os.Rename(unfinished, source)
}

// commandOutput runs a command in a folder and returns what it prints.
func commandOutput(ctx context.Context, folder, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = folder
	if folder != "." {
		cmd.Env = append(os.Environ(), "GOWORK=off")
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, out, stderr.Bytes())
	}
	return string(out), nil
}

// run runs the tests with the programs in the folder assets, which hark-apiserver has
// created. Failed tests are not an error. If real is set, the tests use the real
// programs in that folder. Their result is saved beside the test program and used
// again.
func (p *testBinary) run(ctx context.Context, assets, real string) (*result, error) {
	if real == "" {
		return p.runWithEnv(ctx, p.file+".harktest", "KUBEBUILDER_ASSETS="+assets, "HARK_ENVTEST=")
	}
	kept := p.file + ".real.result"
	if text, err := os.ReadFile(kept); err == nil {
		r := &result{}
		return r, json.Unmarshal(text, r)
	}
	r, err := p.runWithEnv(ctx, p.file+".real", "KUBEBUILDER_ASSETS="+assets, "HARK_ENVTEST=real", "HARK_ENVTEST_ASSETS="+real)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return r, os.WriteFile(kept, text, 0o600)
}

// runWithEnv runs the tests with additional environment variables. The names of the
// files that it writes begin with name.
func (p *testBinary) runWithEnv(ctx context.Context, name string, env ...string) (*result, error) {
	log, err := os.Create(name + ".log")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	specs := name + ".json"
	args := []string{"-test.v", "-test.timeout=40m"}
	if p.ginkgo {
		_ = os.Remove(specs)
		// Ginkgo ends a suite in time so that it can stop its servers.
		args = append(args, "-ginkgo.timeout=30m", "-ginkgo.json-report="+specs)
	}
	temporary, err := os.MkdirTemp(filepath.Dir(p.file), "tmp") // tests that crash leave files behind
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temporary)
	cmd := exec.CommandContext(ctx, p.file, args...)
	cmd.Dir = p.source
	cmd.Env = append(append(os.Environ(), "TMPDIR="+temporary, "KUBEBUILDER_CONTROLPLANE_START_TIMEOUT=5m", "USE_EXISTING_CLUSTER="), env...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	start := time.Now()
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r := &result{Tests: map[string]bool{}, Took: time.Since(start)}
	if err := r.read(log, p.ginkgo, specs); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, logTail(log))
	}
	return r, nil
}

// read adds the tests of a log, and those of Ginkgo's report.
func (r *result) read(log *os.File, ginkgo bool, specs string) error {
	if _, err := log.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if err := r.readLog(log); err != nil {
		return err
	}
	if ginkgo {
		text, err := os.ReadFile(specs)
		if err != nil {
			return fmt.Errorf("the tests crashed: %w", err)
		}
		if err := r.readSpecs(text); err != nil {
			return err
		}
	}
	if len(r.Tests) == 0 {
		return errors.New("no test ran")
	}
	return nil
}

// logTail returns the end of a log.
func logTail(log *os.File) []byte {
	const most = 4 << 10
	size, _ := log.Seek(0, io.SeekEnd)
	text, _ := io.ReadAll(io.NewSectionReader(log, max(0, size-most), most))
	return text
}

// add counts a test. Tests may share a name.
func (r *result) add(name string, passed bool) {
	unique := name
	for i := 2; ; i++ {
		if _, there := r.Tests[unique]; !there {
			r.Tests[unique] = passed
			return
		}
		unique = fmt.Sprintf("%s #%d", name, i)
	}
}

var (
	started = regexp.MustCompile(`^=== (?:RUN|CONT) +(\S+)$`)
	ended   = regexp.MustCompile(`--- (PASS|FAIL): (\S+) \([0-9.]+s\)$`)
)

// readLog adds the tests that a verbose log of package testing names. It leaves out those
// that only run Ginkgo's specs.
func (r *result) readLog(log io.Reader) error {
	current, ginkgo := "", map[string]bool{}
	lines := bufio.NewReader(log)
	for {
		line, err := lines.ReadString('\n')
		text := strings.TrimRight(line, "\r\n")
		if match := started.FindStringSubmatch(text); match != nil {
			current = match[1]
		} else if strings.HasPrefix(text, "Running Suite: ") {
			ginkgo[current] = true
		} else if match := ended.FindStringSubmatch(text); match != nil && !ginkgo[match[2]] {
			r.add(match[2], match[1] == "PASS")
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// readSpecs adds the tests of Ginkgo's report. It fails if the suite could not be set up.
func (r *result) readSpecs(text []byte) error {
	var reports []struct {
		SpecReports []struct {
			ContainerHierarchyTexts           []string
			LeafNodeType, LeafNodeText, State string
		}
	}
	if err := json.Unmarshal(text, &reports); err != nil {
		return fmt.Errorf("ginkgo's report: %w", err)
	}
	for _, report := range reports {
		for _, s := range report.SpecReports {
			if strings.HasSuffix(s.LeafNodeType, "BeforeSuite") && s.State != "passed" {
				return fmt.Errorf("%s has %s", s.LeafNodeType, s.State)
			}
			if s.LeafNodeType == "It" && s.State != "skipped" && s.State != "pending" {
				r.add(strings.Join(append(s.ContainerHierarchyTexts, s.LeafNodeText), " "), s.State == "passed")
			}
		}
	}
	return nil
}
