package hook

import "bytes"

// maxLine is the maximum length of a line in bytes. A longer one, such as binary
// output, is passed on in pieces.
const maxLine = 64 << 10

// lineWriter is a writer that splits a program's output into lines. It passes on all
// complete lines of one Write together. It is not safe for concurrent use.
type lineWriter struct {
	pass func(block []byte)
	// holds reports whether to hold a line back until another one comes. Nil holds
	// none.
	holds func(line []byte) bool
	// takes is called with each line that may be JSON, after all earlier lines have
	// been passed on. If it returns true, the line is not passed on. Nil takes none.
	takes func(line []byte) bool

	begun []byte   // the beginning of an incomplete line
	block []byte   // complete lines that are not passed on yet
	held  []byte   // the last line, without its line feed; nil for none
	last  []string // the last lines that are not empty, since one was taken
}

// Write implements io.Writer. It never fails.
func (l *lineWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		line, after, ended := bytes.Cut(rest, []byte("\n"))
		if room := maxLine - len(l.begun); len(line) > room {
			line, after, ended = rest[:room], rest[room:], true
		}
		l.begun = append(l.begun, line...)
		if ended {
			l.add(l.begun)
			l.begun = l.begun[:0]
		}
		rest = after
	}
	l.flush()
	return len(p), nil
}

// add passes a line on with the next flush, or holds it back.
func (l *lineWriter) add(line []byte) {
	l.releaseHeld()
	line = bytes.TrimSuffix(line, []byte("\r"))
	if l.takes != nil && bytes.HasPrefix(bytes.TrimLeft(line, " \t"), []byte("{")) {
		l.flush()
		if l.takes(line) {
			l.last = nil
			return
		}
	}
	if l.holds != nil && l.holds(line) {
		l.held = bytes.Clone(line)
		return
	}
	l.appendToBlock(line)
}

// appendToBlock adds a line to the next block.
func (l *lineWriter) appendToBlock(line []byte) {
	l.block = append(append(l.block, line...), '\n')
	if line = bytes.TrimSpace(line); len(line) == 0 {
		return
	}
	if len(l.last) == maxQuotedLines {
		l.last = append(l.last[:0], l.last[1:]...)
	}
	l.last = append(l.last, string(line))
}

// releaseHeld passes on the line that was held back, because it was not the last one.
func (l *lineWriter) releaseHeld() {
	if l.held != nil {
		l.appendToBlock(l.held)
		l.held = nil
	}
}

func (l *lineWriter) flush() {
	if len(l.block) > 0 {
		l.pass(l.block)
		l.block = l.block[:0]
	}
}

// close passes on an incomplete last line. It returns the line that is held back,
// or nil.
func (l *lineWriter) close() (held []byte) {
	if len(l.begun) > 0 {
		l.add(l.begun)
		l.begun = nil
		l.flush()
	}
	held, l.held = l.held, nil
	return held
}
