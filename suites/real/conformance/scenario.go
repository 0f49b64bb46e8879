package conformance

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// scenario is a named list of steps, which is played against both servers. The
// package comment describes the format of its file. For example:
//
//	=== create
//	POST {core}/configmaps
//	+ Accept: application/json
//	{"metadata": {"generateName": "a-"}}
//	let name = metadata/name
//
//	GET {core}/configmaps/{name}
type scenario struct {
	name  string
	steps []step
}

// step is one request or command of a scenario.
type step struct {
	verb    string            // GET, WATCH, READ, "$", …
	target  string            // the rest of the first line, such as a path or a command
	headers [][2]string       // pairs of name and value
	body    string            // of a request, or the standard input of a command
	lets    []variableBinding // one for each "let" line
	line    int               // in its file, counted from 1
}

// variableBinding stores a field of a step's answer in a variable.
type variableBinding struct {
	name string
	path []string // keys and indices from the answer's root
}

// verbs are the words with which a step may begin. player.runStep runs them.
var verbs = []string{
	"GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS",
	"WATCH", "READ", "CLOSE", "COMPACT", "$",
}

// letLine matches "let name = path". It accepts the same names as the pattern
// variable, which finds their uses.
var letLine = regexp.MustCompile(`^let ([a-z][a-z0-9]*) = (\S+)$`)

// parseScenarios parses the text of a scenario file. An error names the line.
func parseScenarios(text string) ([]scenario, error) {
	var all []scenario
	inStep := false // whether the next line continues a step
	for i, line := range strings.Split(text, "\n") {
		name, beginsScenario := strings.CutPrefix(line, "=== ")
		switch {
		case beginsScenario:
			if slices.ContainsFunc(all, func(s scenario) bool { return s.name == name }) {
				return nil, fmt.Errorf("line %d: the file already has a scenario of that name", i+1)
			}
			all = append(all, scenario{name: name})
			inStep = false
		case strings.TrimSpace(line) == "":
			inStep = false
		case strings.HasPrefix(line, "#"):
			// A comment does not end a step.
		case len(all) == 0:
			return nil, fmt.Errorf("line %d: a scenario must begin with \"=== name\"", i+1)
		case !inStep:
			s, err := parseStep(line)
			if err != nil {
				return nil, fmt.Errorf("line %d: %w", i+1, err)
			}
			s.line = i + 1
			inStep = true
			last := &all[len(all)-1]
			last.steps = append(last.steps, s)
		default:
			last := &all[len(all)-1]
			last.steps[len(last.steps)-1].addLine(line)
		}
	}
	return all, nil
}

// parseStep reads the first line of a step.
func parseStep(line string) (step, error) {
	verb, target, _ := strings.Cut(line, " ")
	if !slices.Contains(verbs, verb) {
		return step{}, fmt.Errorf("unknown verb %q; want one of %s", verb, strings.Join(verbs, ", "))
	}
	// Report malformed arguments now, before any server is asked. readEvents
	// parses them again.
	if verb == "READ" {
		if _, _, err := parseReadArguments(target); err != nil {
			return step{}, err
		}
	}
	return step{verb: verb, target: strings.TrimSpace(target)}, nil
}

// parseReadArguments parses the arguments of READ: "name count".
func parseReadArguments(target string) (name string, count int, err error) {
	if _, err := fmt.Sscan(target, &name, &count); err != nil {
		return "", 0, fmt.Errorf("READ: want a name and a count: %w", err)
	}
	return name, count, nil
}

// addLine adds a further line to a step: a header, a "let", or a part of the
// body. Once the body has begun, a line that looks like a header belongs to the
// body.
func (s *step) addLine(line string) {
	if header, found := strings.CutPrefix(line, "+ "); found && s.body == "" {
		name, value, _ := strings.Cut(header, ": ")
		s.headers = append(s.headers, [2]string{name, value})
		return
	}
	if m := letLine.FindStringSubmatch(line); m != nil {
		s.lets = append(s.lets, variableBinding{name: m[1], path: strings.Split(m[2], "/")})
		return
	}
	s.body += line + "\n"
}

// String returns the step as the transcript shows it.
func (s *step) String() string {
	var text strings.Builder
	text.WriteString(s.verb + " " + s.target)
	for _, h := range s.headers {
		text.WriteString(" +" + h[0] + ": " + h[1])
	}
	return text.String()
}
