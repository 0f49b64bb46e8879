package repository

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	tutorial        = "docs/start/tutorial.md"
	chineseTutorial = "docs/zh/tutorial.md"
)

var (
	codeFence    = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	fileHeader   = regexp.MustCompile(`^(?://|#) (\S+)\n`)
	hunkHeader   = regexp.MustCompile(`(?m)^@@ (\S+) @@\n`)
	needsCluster = regexp.MustCompile(`(?m)^(docker|kind|kubectl) `)
	testDuration = regexp.MustCompile(`\d+\.\d+s\b`)
	downloadLine = regexp.MustCompile(`(?m)^go: downloading .*\n`)
	// An explanation is a comment of several words, so it is not the name of a file.
	explanation = regexp.MustCompile(`// \S+ .*|// .*\p{Han}.*`)
)

// codeBlock is a fenced block of a page.
type codeBlock struct{ language, text string }

func codeBlocks(t *testing.T, page string) (blocks []codeBlock) {
	t.Helper()
	for _, m := range codeFence.FindAllStringSubmatch(readFile(t, page), -1) {
		blocks = append(blocks, codeBlock{m[1], m[2]})
	}
	return blocks
}

func TestTutorial_hasTheSameCodeInChinese(t *testing.T) {
	enterRoot(t)
	english, chinese := codeBlocks(t, tutorial), codeBlocks(t, chineseTutorial)
	if len(english) != len(chinese) {
		t.Fatalf("%s has %d code blocks, and %s has %d",
			tutorial, len(english), chineseTutorial, len(chinese))
	}

	for i, want := range english {
		got := chinese[i]
		if got.language != want.language ||
			explanation.ReplaceAllString(got.text, "") != explanation.ReplaceAllString(want.text, "") {
			t.Errorf("%s has:\n%s\n%s has:\n%s", chineseTutorial, got.text, tutorial, want.text)
		}
	}
}

// TestRecipes_followTheTutorial does what the code blocks of the tutorial say, in their order:
//
//   - A block that begins with a file's name in a comment is that file.
//   - A diff block edits files.
//   - An sh block is run, unless it needs Docker or a cluster. It must print
//     the text block that follows it, or else nothing.
//
// Without -recipes it only writes and edits the files: make recipes sets the flag.
func TestRecipes_followTheTutorial(t *testing.T) {
	enterRoot(t)

	// The first commands make this folder and enter it.
	parent := t.TempDir()
	dir := filepath.Join(parent, "site-operator")
	if !*buildRecipes {
		must(t, os.Mkdir(dir, 0o700))
	}

	workDir := parent
	hasHark := false
	blocks := codeBlocks(t, tutorial)
	for i, block := range blocks {
		switch header := fileHeader.FindStringSubmatch(block.text); {
		case header != nil:
			file := filepath.Join(dir, header[1])
			must(t, os.MkdirAll(filepath.Dir(file), 0o700))
			must(t, os.WriteFile(file, []byte(block.text), 0o600))
		case block.language == "go":
			t.Fatalf("this code does not name its file:\n%s", block.text)
		case block.language == "diff":
			applyDiff(t, dir, block.text)
		case block.language == "sh" && *buildRecipes && !needsCluster.MatchString(block.text):
			output := ""
			if i+1 < len(blocks) && blocks[i+1].language == "text" {
				output = blocks[i+1].text
			}

			// Before this block, the tutorial sends the reader to the recipe that adds
			// Hark to the module.
			if !hasHark && strings.HasPrefix(block.text, "go mod tidy") {
				runCommands(t, workDir, "{\n"+recipe(t)+"} 2>/dev/null", "")
				hasHark = true
			}

			runCommands(t, workDir, block.text, output)
			workDir = dir
		}
	}

	if *buildRecipes {
		checkThatNoAPIServerIsLinked(t, dir)
	}
}

// checkThatNoAPIServerIsLinked builds a program that does not call hark.NewCache. It imports
// internal/apiserver nevertheless, and must keep only the initialization of those packages.
func checkThatNoAPIServerIsLinked(t *testing.T, dir string) {
	const maxBytes = 16 << 10

	program := filepath.Join(t.TempDir(), "program")
	runCommands(t, dir, fmt.Sprintf("go build -o %q .", program), "")
	symbols, err := exec.CommandContext(t.Context(), "go", "tool", "nm", "-size", program).Output()
	must(t, err)

	var ofHark, ofServer int
	for line := range strings.Lines(string(symbols)) {
		var address, sort, name string
		var size int
		if _, err := fmt.Sscan(line, &address, &size, &sort, &name); err != nil {
			continue // an undefined symbol has no address
		}

		if strings.HasPrefix(name, module) {
			ofHark += size
		}
		if strings.HasPrefix(name, module+"/internal/apiserver") {
			ofServer += size
		}
	}

	t.Logf("the program has %d bytes of Hark, and %d of those are of the API server", ofHark, ofServer)
	if ofHark == 0 || ofServer > maxBytes {
		t.Errorf("want some of Hark, and at most %d bytes of the API server", maxBytes)
	}
}

// TestRecipes_generateTheOperator fails if a marker of examples/operator has changed
// without its generated files. It brings those up to date.
func TestRecipes_generateTheOperator(t *testing.T) {
	enterRoot(t)
	if !*buildRecipes {
		t.Skip("compiles controller-gen: run make recipes")
	}

	const dir = "examples/operator"
	before := map[string]string{}
	for _, name := range []string{"config/example.com_sites.yaml", "config/role.yaml", "zz_generated.deepcopy.go"} {
		before[name] = readFile(t, filepath.Join(dir, name))
	}

	runCommands(t, dir, "go generate", "")
	for name, text := range before {
		if readFile(t, filepath.Join(dir, name)) != text {
			t.Errorf("%s was out of date: commit its new version", name)
		}
	}
}

// applyDiff edits the files in dir. Each hunk must fit exactly one place, so
// that a reader cannot pick the wrong one.
func applyDiff(t *testing.T, dir, diff string) {
	t.Helper()
	hunks := hunkHeader.Split(diff, -1)
	if hunks[0] != "" {
		t.Fatalf("this edit does not name its file:\n%s", diff)
	}

	for i, header := range hunkHeader.FindAllStringSubmatch(diff, -1) {
		var before, after string
		for line := range strings.Lines(hunks[i+1]) {
			if line[0] != '+' {
				before += line[1:]
			}
			if line[0] != '-' {
				after += line[1:]
			}
		}

		file := filepath.Join(dir, header[1])
		text := readFile(t, file)
		if places := strings.Count(text, before); places != 1 {
			t.Fatalf("%s has these lines %d times, want once:\n%s", header[1], places, before)
		}
		must(t, os.WriteFile(file, []byte(strings.Replace(text, before, after, 1)), 0o600))
	}
}

// runCommands compares the output of commands with want. They must fail if and
// only if want shows a failed test.
func runCommands(t *testing.T, dir, commands, want string) {
	t.Helper()
	cmd := exec.Command("bash", "-ec", commands)
	cmd.Dir = dir
	// Without -vet=off, the first go test would analyse all of client-go.
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=readonly -vet=off")

	output, err := cmd.CombinedOutput()
	got := downloadLine.ReplaceAllString(string(output), "")
	shouldFail := strings.Contains(want, "--- FAIL")
	if (err != nil) != shouldFail || !matchesOutput(got, want) {
		t.Fatalf("%sended with the error %v and printed:\n%s\nThe page shows:\n%s", commands, err, got, want)
	}
}

// matchesOutput reports whether got equals want, except for durations. In want, "…" stands for any text.
func matchesOutput(got, want string) bool {
	pattern := regexp.QuoteMeta(testDuration.ReplaceAllString(want, "0s"))
	pattern = "(?s)^" + strings.ReplaceAll(pattern, "…", ".*") + "$"
	return regexp.MustCompile(pattern).MatchString(testDuration.ReplaceAllString(got, "0s"))
}
