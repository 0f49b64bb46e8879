package main

import (
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// This file plants the bugs. A build for each bug would take too long, so all
// bugs are planted at once, in copies of the source files, and each is guarded
// by a switch. For example, a bug "leak" that omits a call of close turns that
// call into
//
//	if !(plantedBug == "leak") { close() }

// switchVariable is the environment variable with the name of the bug that is on.
const switchVariable = "HARK_TEST_PLANTED_BUG"

// switchFile is the source of a file that is added to each package with a bug.
// Its arguments are the name of the package and switchVariable.
const switchFile = `package %s

import "os"

var plantedBug = os.Getenv(%q)
`

// plant returns the contents of the files that the bugs change or add, by path.
// It writes nothing, and fails unless each edit applies to exactly one place.
func plant(bugs []bug) (map[string]string, error) {
	files := map[string]string{}
	for _, b := range bugs {
		// Several bugs may share a file, so build on the edits of the earlier ones.
		text, isEdited := files[b.file]
		if !isEdited {
			content, err := os.ReadFile(b.file)
			if err != nil {
				return nil, fmt.Errorf("bug %s: %w", b.name, err)
			}
			text = string(content)
		}

		text, err := b.applyTo(text)
		if err != nil {
			return nil, err
		}

		// Parsing finds the package's name, and blames a syntax error on its bug.
		parsed, err := parser.ParseFile(token.NewFileSet(), b.file, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, fmt.Errorf("bug %s: %w", b.name, err)
		}

		files[b.file] = text
		switchPath := path.Join(path.Dir(b.file), "planted.go")
		files[switchPath] = fmt.Sprintf(switchFile, parsed.Name.Name, switchVariable)
	}
	return files, nil
}

// applyTo returns the text of a file with the bug in it. It fails unless the text
// contains b.right exactly once. See bug.wrong for the words BUG and RIGHT.
func (b bug) applyTo(text string) (string, error) {
	if n := strings.Count(text, b.right); n != 1 {
		return "", fmt.Errorf("bug %s: %s has %q %d times, want once: update suites/virtual/mutants/bugs.go",
			b.name, b.file, b.right, n)
	}

	wrong := strings.ReplaceAll(b.wrong, "BUG", fmt.Sprintf("(plantedBug == %q)", b.name))
	wrong = strings.ReplaceAll(wrong, "RIGHT", b.right)
	return strings.Replace(text, b.right, wrong, 1), nil
}

// writeOverlay writes the files with the bugs into dir, along with a JSON file
// that tells go which source files they replace. It returns the path of the JSON
// file, for go's flag -overlay.
func writeOverlay(dir string, bugs []bug) (string, error) {
	files, err := plant(bugs)
	if err != nil {
		return "", err
	}

	// The copies are numbered, because files of different packages may have the
	// same name.
	replace := map[string]string{}
	for name, text := range files {
		replacement := filepath.Join(dir, strconv.Itoa(len(replace))+".go")
		if err := os.WriteFile(replacement, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[name] = replacement
	}

	content, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, content, 0o600)
}
