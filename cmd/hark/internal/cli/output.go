package cli

import (
	"fmt"
	"io"
	"sync"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/console"
)

// note writes a line to standard error and ignores errors.
func (s *session) note(line string) { _, _ = fmt.Fprintln(s.Err, text.Printable(line)) }

// output is standard output. It remembers the first error, so that a closed pipe
// can be distinguished from other errors.
type output struct {
	mu  sync.Mutex
	w   io.Writer
	err error
}

// Write implements io.Writer. After an error it writes nothing.
func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return 0, o.err
	}
	n, err := o.w.Write(p)
	o.err = err
	return n, err
}

// failed returns the first error of Write.
func (o *output) failed() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err
}

// shellWord quotes a word for a shell.
func shellWord(word string) string { return console.Quote(word) }
