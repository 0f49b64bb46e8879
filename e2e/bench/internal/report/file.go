package report

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// CheckFile returns an error if the file cannot be written or has no markers.
func CheckFile(name string) error {
	document, err := os.ReadFile(name)
	if err != nil {
		return fmt.Errorf("report: %w", err)
	}
	_, err = Replace(document, "")
	file, denied := os.OpenFile(name, os.O_WRONLY, 0)
	if denied == nil {
		denied = file.Close()
	}
	if err := errors.Join(err, denied); err != nil {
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
	_, rest, _ := strings.Cut(string(document), Begin) // ReplaceFile checks the markers
	text, _, _ := strings.Cut(rest, End)
	return ReplaceFile(name, MergeRows(text, lines))
}
