package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/atomicfile"
)

// stateSchema names the format of a state file.
const stateSchema = "hark.run.state/v1"

// stateFile is the JSON form of a State, in the file that "hark run --state"
// names. Package runner reads the file at the start, and rewrites it when the
// failures change.
type stateFile struct {
	Schema string     `json:"schema"`
	Scope  *Scope     `json:"scope,omitempty"`
	Keys   []SavedKey `json:"keys"`
}

// ErrNoState is wrapped by the error of ReadState for a file that is not a state
// file.
var ErrNoState = errors.New("this is no state of hark run")

// ReadState reads a state file. A missing or empty file yields an empty state.
// The error wraps ErrNoState if the content is not a valid state, or if path
// names a pipe or a device.
func ReadState(path string) (*State, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &State{}, nil
	}

	// Reading a pipe would block, and saving the state would replace a device. A
	// directory, or any other error of Stat, is left for ReadFile to report.
	isSpecialFile := err == nil && !info.IsDir() && !info.Mode().IsRegular()
	if isSpecialFile {
		return nil, fmt.Errorf("%s: %w: not a regular file", path, ErrNoState)
	}

	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	s, err := parseState(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// parseState decodes and validates the content of a state file.
func parseState(content []byte) (*State, error) {
	if len(bytes.TrimSpace(content)) == 0 {
		return &State{}, nil
	}

	var f stateFile
	if err := json.Unmarshal(content, &f); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoState, err)
	}
	if f.Schema != stateSchema {
		return nil, fmt.Errorf("%w: its schema is %q; want %s", ErrNoState, f.Schema, stateSchema)
	}

	for i := range f.Keys {
		kept := &f.Keys[i]
		lacksName := kept.Resource == "" || kept.Name == ""
		hasNegativeCount := kept.Tries < 0 || kept.Failures < 0
		if lacksName || hasNegativeCount {
			return nil, fmt.Errorf("%w: key %d is incomplete", ErrNoState, i+1)
		}
		kept.Error = truncate(kept.Error)
	}
	return &State{Scope: f.Scope, Keys: f.Keys}, nil
}

// WriteState replaces a state file atomically: a reader finds the old or the new
// state, also after a crash. It follows a symbolic link and replaces its target.
func WriteState(path string, s *State) error {
	// Copy the keys, because their times are rounded below. The copy is never
	// nil, so an empty list is written as [] and not as null.
	keys := append([]SavedKey{}, s.Keys...)
	for i := range keys {
		keys[i].Parked = keys[i].Parked.UTC().Truncate(time.Second)
	}

	file := stateFile{Schema: stateSchema, Scope: s.Scope, Keys: keys}
	content, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(path, append(content, '\n'), 0o600)
}
