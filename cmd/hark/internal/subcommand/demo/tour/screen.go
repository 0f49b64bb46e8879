package tour

import (
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// screen is the output of the demo, in which the events of informers alternate
// with the narration. Each line is written in a single call.
type screen struct {
	*cmdutil.Output
	lang text.Lang
}

// printLine writes one line unchanged.
func (s *screen) printLine(line string) {
	// Output remembers the error, and player.run returns it.
	_, _ = s.Write([]byte(line + "\n"))
}

// printExplanation writes a message in the user's language.
func (s *screen) printExplanation(m text.Message, pairs ...string) {
	s.printLine(s.lang.Say(m, pairs...))
}

// printTitle writes the title of a part, after an empty line.
func (s *screen) printTitle(m text.Message, pairs ...string) {
	s.printLine("\n" + s.lang.Say(m, pairs...))
}

// printExplanationWithTime writes an explanation with the time, in the format of
// an event's line.
func (s *screen) printExplanationWithTime(m text.Message, pairs ...string) {
	s.printLine(time.Now().Format("[15:04:05] ") + s.lang.Say(m, pairs...))
}

// printCommand writes a command as in a terminal.
func (s *screen) printCommand(command string) { s.printLine("$ " + command) }
