package hook

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/testing/testenv"
	"github.com/gocampus/hark/watch"
)

// roleVariable makes the test binary run as a program instead of the tests.
const roleVariable = "HARK_HOOK_TEST_ROLE"

// roles holds the programs that roleVariable can name.
var roles = map[string]func(){}

func TestMain(m *testing.M) {
	if play := roles[os.Getenv(roleVariable)]; play != nil {
		play()
		return
	}

	testenv.UnsetSettings()
	goleak.VerifyTestMain(m)
}

// command returns the test binary with a role.
func command(role string, args ...string) Command {
	return Command{Path: os.Args[0], Args: args, Env: append(os.Environ(), roleVariable+"="+role)}
}

// collected is an Output that keeps all lines.
type collected struct {
	mu          sync.Mutex
	out, err    strings.Builder
	bytes       int
	forget      bool // drops the lines and only counts them
	withoutKeys int  // number of lines without a request
	warnings    []Warning
}

func (c *collected) Pass(r *Request, from Channel, lines []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += len(lines)
	if r == nil {
		c.withoutKeys++
	}
	switch {
	case c.forget:
	case from == Stderr:
		c.err.Write(lines)
	default:
		c.out.Write(lines)
	}
}

func (c *collected) Warn(w Warning) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.warnings = append(c.warnings, w)
}

func (c *collected) warned() []Warning {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.warnings)
}

func (c *collected) stdout() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out.String()
}

func (c *collected) stderr() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err.String()
}

// question returns a request about a pod.
func question(name string) *Request {
	changes := []diff.Change{{Path: "spec.x", Op: diff.Changed, Old: int64(1), New: int64(2)}}
	deadline := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	return &Request{
		Schema: Schema, Type: watch.EventModified, Attempt: 2, Merged: 1, Deadline: &deadline,
		Key: Key{APIVersion: "v1", Kind: "Pod", Resource: "pods", Namespace: "default", Name: name},
		Object: map[string]any{
			"kind":     "Pod",
			"metadata": map[string]any{"name": name, "resourceVersion": "7"},
			"text":     "<&>",
		},
		Causes: []Cause{
			{Type: watch.EventModified, Cause: "watch", ResourceVersion: "6", Diff: &changes},
			{Type: watch.EventModified, Cause: "watch", ResourceVersion: "7", Own: true, Diff: &changes},
			{Type: watch.EventModified, Cause: "resync", ResourceVersion: "7", Diff: &[]diff.Change{}},
		},
	}
}

// each answers requests line by line with f, until stdin is closed.
func each(f func(name string) string) {
	in := bufio.NewScanner(os.Stdin)
	in.Buffer(nil, 1<<26)
	for in.Scan() {
		var r Request
		if err := json.Unmarshal(in.Bytes(), &r); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(9)
		}
		writeResult(withID(f(r.Key.Name), r.ID))
	}
}

// withID adds an id to each JSON object.
func withID(answers, id string) string {
	field := fmt.Sprintf(`{"id":%q`, id)
	return strings.NewReplacer("{}", field+"}", `{"`, field+`,"`).Replace(answers)
}

// writeResult opens $HARK_RESULT, writes to it, and closes it. It avoids
// os.WriteFile, whose attempt to truncate a named pipe fails under Wine.
func writeResult(text string) {
	file, err := os.OpenFile(os.Getenv(resultVariable), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		panic(err)
	}
	defer file.Close()

	if _, err := file.WriteString(text); err != nil {
		panic(err)
	}
}

// notValid is the beginning of the error for an answer that is not valid.
const notValid = "the answer in $HARK_RESULT is not valid"
