package cmdutil

import (
	"encoding/json"
	"io"
	"sync"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// Output wraps standard output, and remembers the first error of a write. When
// the command ends, that error tells whether output was lost, or whether the
// reader merely closed the pipe. It is safe for concurrent use.
type Output struct {
	mu       sync.Mutex // held during a write
	w        io.Writer
	firstErr error
}

// Write implements io.Writer. After an error it writes nothing.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.firstErr != nil {
		return 0, o.firstErr
	}
	n, err := o.w.Write(p)
	o.firstErr = err
	return n, err
}

// Err returns the first error of Write.
func (o *Output) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.firstErr
}

// ClockFormat is the layout of the time at the beginning of a line.
const ClockFormat = "15:04:05"

// Log writes lines about the progress of a command to standard error, and adds
// the final newline. The lines may contain text from the cluster, so they pass
// through text.PrintableLines, which keeps them from controlling the terminal.
// Log is safe for concurrent use.
func (env *Env) Log(lines string) {
	if env.Timestamps {
		lines = "[" + time.Now().Format(ClockFormat) + "] " + lines
	}
	env.WriteStderr([]byte(text.PrintableLines(lines) + "\n"))
}

// LogOnce is like Log, but does nothing if it has logged the same lines before.
func (env *Env) LogOnce(lines string) {
	_, isRepeated := env.loggedOnce.LoadOrStore(lines, struct{}{})
	if !isRepeated {
		env.Log(lines)
	}
}

// LogMessage logs a message in the user's language; see Say and Log.
func (env *Env) LogMessage(m text.Message, pairs ...string) { env.Log(env.Say(m, pairs...)) }

// Warn logs a warning as one line, and below it a hint that says what to do.
// The pairs fill the placeholders of the hint.
func (env *Env) Warn(warning string, hint text.Message, pairs ...string) {
	env.Log(FormatWarning(warning, env.Say(hint, pairs...)))
}

// FormatWarning returns a warning as one line, and its advice as a second one.
func FormatWarning(warning, try string) string {
	return text.Printable(OneLine(warning)) + "\ntry: " + try
}

// WriteStderr writes a block to standard error in one piece. It ignores errors,
// because there is nowhere left to report them. It is safe for concurrent use.
func (env *Env) WriteStderr(block []byte) {
	env.stderrMu.Lock()
	defer env.stderrMu.Unlock()
	_, _ = env.stderr.Write(block)
}

// WriteJSON writes a document on one line, without control characters.
func WriteJSON(w io.Writer, document any) error {
	line, err := json.Marshal(document)
	if err != nil {
		return err
	}
	_, err = w.Write(append(text.PrintableJSON(line), '\n'))
	return err
}
