package parity

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"

	"github.com/gocampus/hark/internal/testing/flaky"
)

// ownFailure begins the text of each error that a reconciler has met by itself,
// and not by a read of Hark's cache.
const ownFailure = "the reconciler has failed"

// stopSequence is what controller-runtime's manager logs whenever a leader
// stops, with any cache.
const stopSequence = `after stop sequence was engaged" side=hark err="leader election lost"`

// harkWarning matches a record of slog.TextHandler that is a warning by Hark.
// logr has no level for warnings, so all that harkctrl and its informers log by
// default counts. Records of controller-runtime have other loggers.
var harkWarning = regexp.MustCompile(
	`level=(WARN|ERROR) .* side=hark\b| logger=harkctrl\b| logger=\S*cache .*informer=`,
)

var logMessage = regexp.MustCompile(`msg=("[^"]*"|\S*)`)

// warningLog collects the false warnings of the current run. There is one for
// all runs, because controller-runtime's logger is global.
type warningLog struct {
	mu       sync.Mutex
	messages []string

	// refusalLogged is set by the first warning that names the 429. That warning
	// is justified, so it is not collected.
	refusalLogged bool
	faultyKind    string // of the scenario
}

var warnings warningLog

func (l *warningLog) handler() slog.Handler { return slog.NewTextHandler(l, nil) }

// harkLogger returns a logger whose warnings count.
func harkLogger() *slog.Logger { return slog.New(warnings.handler()).With("side", "hark") }

// Write takes one record.
func (l *warningLog) Write(record []byte) (int, error) {
	line := string(record)
	if *printLogs {
		fmt.Print(line)
	}

	if !harkWarning.MatchString(line) || strings.Contains(line, ownFailure) {
		return len(record), nil
	}
	if strings.Contains(line, stopSequence) {
		return len(record), nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	// A warning about a fault that the test has injected is justified.
	if l.faultyKind != "" && strings.Contains(line, l.faultyKind) {
		return len(record), nil
	}
	if !l.refusalLogged && strings.Contains(line, flaky.ThrottleMessage) {
		l.refusalLogged = true
		return len(record), nil
	}

	l.messages = append(l.messages, logMessage.FindStringSubmatch(line)[1])
	return len(record), nil
}

// reset empties the log for the next run.
func (l *warningLog) reset(faultyKind string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages = nil
	l.refusalLogged = false
	l.faultyKind = faultyKind
}

// all returns the messages of the false warnings.
func (l *warningLog) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.messages
}
