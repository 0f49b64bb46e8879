package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/atomicfile"
)

// stateSchema names the format of a state file. It ends with the format's version.
const (
	stateSchemaPrefix = "hark.run.state/v"
	stateSchema       = stateSchemaPrefix + "1"
)

// MaxStateBytes limits the size of a state file. That is room for 150,000 keys with
// long errors.
const MaxStateBytes = 128 << 20

// stateFile is the JSON form of a State, in the file that "hark run --state"
// names. Package runner reads the file at the start, and rewrites it when the
// failures change.
type stateFile struct {
	Schema string     `json:"schema"`
	Scope  *Scope     `json:"scope,omitempty"`
	Keys   []SavedKey `json:"keys"`
}

// The errors for a file that cannot be used. ReadState and WriteState wrap them.
var (
	// ErrNoState means that the file is not a state file.
	ErrNoState = errors.New("this is no state of hark run")

	// ErrEmptyState means that the file has no content. Hark never writes such a file,
	// so something else has destroyed the state, such as a failed edit.
	ErrEmptyState = errors.New("the file is empty")

	// ErrNewerState means that the file has a later format than this hark knows.
	ErrNewerState = errors.New("a newer version of hark has written this state")

	// ErrStateTooLarge means that the file exceeds MaxStateBytes, or would do so.
	ErrStateTooLarge = fmt.Errorf("the state exceeds the limit of %d MiB", MaxStateBytes>>20)
)

// ReadState reads a state file. A missing file yields an empty state.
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
	if err == nil && info.Size() > MaxStateBytes {
		return nil, fmt.Errorf("%s: %w", path, ErrStateTooLarge)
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
	// An editor may have added a byte order mark, or saved the file as UTF-16.
	content, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoState, err)
	}
	if len(bytes.TrimSpace(content)) == 0 {
		return nil, ErrEmptyState
	}

	// Unmarshal goes on after a field of another type, which a newer format may have.
	var f struct {
		stateFile
		Keys json.RawMessage `json:"keys"`
	}
	err = json.Unmarshal(content, &f)
	switch {
	case f.Schema != stateSchema && strings.HasPrefix(f.Schema, stateSchemaPrefix):
		return nil, ErrNewerState
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrNoState, err)
	case f.Schema != stateSchema:
		return nil, fmt.Errorf("%w: its schema is %q; want %s", ErrNoState, f.Schema, stateSchema)
	}

	keys, err := parseKeys(f.Keys)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoState, err)
	}
	return &State{Scope: f.Scope, Keys: keys}, nil
}

// parseKeys decodes the valid JSON of stateFile.Keys. It checks each key at once,
// because an empty one takes fifty times more memory than in the file.
func parseKeys(content []byte) (keys []SavedKey, err error) {
	decoder := json.NewDecoder(bytes.NewReader(content))
	switch start, _ := decoder.Token(); start {
	case nil:
		return nil, nil // the field is missing or null
	case json.Delim('['):
		keys = []SavedKey{}
	default:
		return nil, errors.New("its keys are not a list")
	}

	for decoder.More() {
		var kept SavedKey
		if err := decoder.Decode(&kept); err != nil {
			return nil, err
		}

		lacksName := kept.Resource == "" || kept.Name == ""
		hasNegativeCount := kept.Tries < 0 || kept.Failures < 0
		if lacksName || hasNegativeCount {
			return nil, fmt.Errorf("key %d is incomplete", len(keys)+1)
		}

		// No object would match such a key, so its own would silently be unparked.
		if len(validation.IsDNS1123Subdomain(kept.Resource)) > 0 {
			return nil, fmt.Errorf("key %d has the resource %.100q; want a plural in lower case, "+
				"such as deployments.apps", len(keys)+1, kept.Resource)
		}
		kept.Error = truncate(kept.Error)
		keys = append(keys, kept)
	}
	return keys, nil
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
	content = append(content, '\n')
	if len(content) > MaxStateBytes {
		// The old file stays, because ReadState would refuse the new one.
		return fmt.Errorf("%s: %w", path, ErrStateTooLarge)
	}
	return atomicfile.Write(path, content, 0o600)
}
