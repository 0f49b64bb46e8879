package tour

import (
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// screen is the output of the demo, in which the events of informers alternate
// with the narration. Several goroutines print to it, so each line is written
// in a single call, which keeps lines from being mixed up.
type screen struct {
	*cmdutil.Output
	lang text.Lang
}

// printLine writes one line unchanged.
func (s *screen) printLine(line string) {
	// Output remembers the error, and player.run returns it.
	_, _ = s.Write([]byte(line + "\n"))
}

// printExplanation writes a message in the user's language. pairs holds the
// names and values of its placeholders, as for text.Lang.Say.
func (s *screen) printExplanation(m text.Message, pairs ...string) {
	s.printLine(s.lang.Say(m, pairs...))
}

// printTitle writes the title of a part of the demo, after an empty line.
func (s *screen) printTitle(m text.Message, pairs ...string) {
	s.printLine("\n" + s.lang.Say(m, pairs...))
}

// printExplanationWithTime writes an explanation with the time, in the format of
// an event's line.
func (s *screen) printExplanationWithTime(m text.Message, pairs ...string) {
	s.printLine("[" + time.Now().Format(cmdutil.ClockFormat) + "] " + s.lang.Say(m, pairs...))
}

// printCommand writes a command after a prompt, as if the user had typed it.
func (s *screen) printCommand(command string) { s.printLine("$ " + command) }
