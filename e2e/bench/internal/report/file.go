package report

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// CheckFile returns an error if the file cannot be written, or lacks the
// markers Begin and End. It changes nothing, so it can be called before a long
// measurement whose results would otherwise have nowhere to go.
func CheckFile(name string) error {
	document, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}

	_, err = Replace(document, "")
	file, writeErr := os.OpenFile(name, os.O_WRONLY, 0)
	if writeErr == nil {
		writeErr = file.Close()
	}

	if err := errors.Join(err, writeErr); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// ReplaceFile is Replace for a file.
func ReplaceFile(name, text string) error {
	document, err := os.ReadFile(name)
	if err == nil {
		document, err = Replace(document, text)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return os.WriteFile(name, document, 0o644)
}

// MergeFile is MergeRows for the text between the markers of a file.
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
