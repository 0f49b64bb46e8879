package redact

import (
	"errors"
	"fmt"
	"strings"
)

// Path selects fields of objects with all that they contain: spec.containers.env.value, data.*,
// metadata.annotations["example.com/token"]. [*] selects every element of a list and may be left
// out. .* selects every field.
type Path struct {
	text  string
	steps []string
}

const anyStep = "*"

// String returns the text of the path.
func (p Path) String() string { return p.text }

// ParsePath reads a path. It refuses fields that identify an object.
func ParsePath(text string) (Path, error) {
	p := Path{text: text}
	rest := strings.TrimPrefix(text, ".")
	for rest != "" {
		step, after, err := nextStep(rest)
		if err != nil {
			return Path{}, fmt.Errorf("path %q: %w", text, err)
		}
		p.steps = append(p.steps, step)
		rest = after
	}
	if len(p.steps) == 0 {
		return Path{}, fmt.Errorf("path %q: the field name is missing", text)
	}
	if p.selectsIdentityField() {
		return Path{}, fmt.Errorf("path %q: this field identifies the object and cannot be redacted", text)
	}
	return p, nil
}

// selectsIdentityField reports whether the path selects a field that identifies an object.
func (p Path) selectsIdentityField() bool {
	switch p.steps[0] {
	case anyStep, "apiVersion", "kind":
		return true
	case "metadata":
	default:
		return false
	}
	if len(p.steps) == 1 {
		return true
	}
	switch p.steps[1] {
	case anyStep, "name", "namespace", "uid", "resourceVersion", "generation",
		"creationTimestamp", "deletionTimestamp", "ownerReferences":
		return true
	}
	return false
}

// nextStep returns the first step of a path and the rest. A step is a name, or a name or * in
// brackets.
func nextStep(path string) (step, rest string, err error) {
	if strings.HasPrefix(path, "[") {
		step, rest, err = parseBracketedStep(path[1:])
	} else {
		end := strings.IndexAny(path, ".[")
		if end < 0 {
			end = len(path)
		}
		step, rest = path[:end], path[end:]
	}
	switch {
	case err != nil:
		return "", "", err
	case step == "":
		return "", "", errors.New("a name is missing")
	case strings.HasPrefix(rest, "."):
		if rest = rest[1:]; rest == "" {
			return "", "", errors.New("a name is missing at the end")
		}
	case rest != "" && rest[0] != '[':
		return "", "", fmt.Errorf("a dot is missing before %q", rest)
	}
	return step, rest, nil
}

// parseBracketedStep reads "name"] or *].
func parseBracketedStep(path string) (step, rest string, err error) {
	if after, ok := strings.CutPrefix(path, "*]"); ok {
		return anyStep, after, nil
	}
	if path != "" && (path[0] == '"' || path[0] == '\'') {
		quote := path[:1]
		if name, after, ok := strings.Cut(path[1:], quote+"]"); ok {
			return name, after, nil
		}
	}
	return "", "", errors.New(`brackets need * or a name in quotes: [*], ["example.com/token"]`)
}
