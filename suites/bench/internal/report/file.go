package report

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// CheckFile returns an error if the file cannot be read and written, or if it
// lacks the markers Begin and End. It changes nothing. Call it before a long
// measurement, whose results would otherwise have nowhere to go.
func CheckFile(name string) error {
	document, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}

	// Try both steps of ReplaceFile, without writing anything.
	_, markerErr := Replace(document, "")
	file, writeErr := os.OpenFile(name, os.O_WRONLY, 0)
	if writeErr == nil {
		writeErr = file.Close()
	}

	if err := errors.Join(markerErr, writeErr); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// ReplaceFile replaces the text between the markers Begin and End in a file. If
// the markers are not as Replace requires, it fails and leaves the file as it
// is.
func ReplaceFile(name, text string) error {
	document, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}

	document, err = Replace(document, text)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return os.WriteFile(name, document, 0o644)
}

// MergeFile puts lines into the tables between the markers of a file, and keeps
// the other rows of those tables; see MergeRows.
func MergeFile(name string, lines []Line) error {
	document, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}

	// If a marker is missing, ReplaceFile fails before it writes anything.
	_, rest, _ := strings.Cut(string(document), Begin)
	text, _, _ := strings.Cut(rest, End)
	return ReplaceFile(name, MergeRows(text, lines))
}
