package hook

import "bytes"

// maxLine is the maximum length of a line in bytes. A longer one, such as binary
// output, is passed on in pieces.
const maxLine = 64 << 10

// lineWriter splits a program's stdout or stderr into lines. Several programs
// run at once, and passing on only whole lines keeps their output from being
// mixed within a line. All complete lines of one Write are passed on together,
// as one block.
//
// A lineWriter is not safe for concurrent use.
type lineWriter struct {
	// pass is called with each block. Every line in it ends with "\n", even if
	// the program wrote "\r\n". pass must not keep the block, which is reused.
	pass func(block []byte)

	// inspect is called with each line, if it is not nil.
	inspect func(line []byte)

	partial []byte   // the beginning of an incomplete line
	block   []byte   // complete lines that are not passed on yet
	last    []string // the last maxQuotedLines lines that are not blank, for errors
}

// Write implements io.Writer. It never fails.
func (l *lineWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		line, after, ended := bytes.Cut(rest, []byte("\n"))

		// A line that exceeds maxLine is treated as if it ended there.
		if room := maxLine - len(l.partial); len(line) > room {
			line = rest[:room]
			after = rest[room:]
			ended = true
		}

		l.partial = append(l.partial, line...)
		if ended {
			l.add(l.partial)
			l.partial = l.partial[:0]
		}
		rest = after
	}

	l.flush()
	return len(p), nil
}

// add adds a line to the next block.
func (l *lineWriter) add(line []byte) {
	line = bytes.TrimSuffix(line, []byte("\r"))
	if l.inspect != nil {
		l.inspect(line)
	}
	l.block = append(append(l.block, line...), '\n')

	// Remember the last lines, which an error may quote.
	line = bytes.TrimSpace(line)
	if len(line) == 0 {
		return
	}
	if len(l.last) == maxQuotedLines {
		l.last = append(l.last[:0], l.last[1:]...)
	}
	l.last = append(l.last, string(line))
}

// flush passes on the complete lines.
func (l *lineWriter) flush() {
	if len(l.block) > 0 {
		l.pass(l.block)
		l.block = l.block[:0]
	}
}

// endLine passes on an incomplete last line as if it had ended. Call it when
// the program has exited, or has finished a request. Further writes begin a new
// line.
func (l *lineWriter) endLine() {
	if len(l.partial) > 0 {
		l.add(l.partial)
		l.partial = nil
		l.flush()
	}
}
