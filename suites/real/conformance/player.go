package conformance

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// stepTimeout limits each step, so that a step that hangs fails with its line
// number instead of blocking the whole test. It is this long because a READ can
// wait more than a minute for a bookmark.
const stepTimeout = 2 * time.Minute

// userAgent is the player's user agent. A server takes the part before the
// slash as the field manager of writes that name none.
const userAgent = "conformance/1.0"

// server is one of the two compared servers: harktest or a real kube-apiserver.
type server struct {
	url        string
	client     *http.Client
	kubeconfig string                      // the path of a file
	compact    func(context.Context) error // removes all old versions
}

// player plays one scenario against one server: it runs the steps in order, and
// records the answers in a transcript.
type player struct {
	server *server
	home   string // the directory in which commands run
	bin    string // a directory with kubectl

	// vars holds the values of the variables by name, without the braces. It
	// starts with the predefined ones, and each "let" line sets one.
	vars map[string]string
	// watches holds the watches that WATCH steps have opened, by name.
	watches map[string]*watch
}

// variable matches the use of a variable, such as {ns}.
var variable = regexp.MustCompile(`\{[a-z][a-z0-9]*\}`)

// expandVariables replaces the variables in text by their values. A word in
// braces that names no variable stays as it is, because it may be an ordinary
// part of a body or a command.
func (p *player) expandVariables(text string) string {
	return variable.ReplaceAllStringFunc(text, func(name string) string {
		if value, ok := p.vars[name[1:len(name)-1]]; ok {
			return value
		}
		return name
	})
}

// play runs the steps in order, and closes the watches that they leave open. A
// response with an error status is an answer like any other. If a step cannot
// be run, gets no response, or its response lacks a field that a "let" names,
// play returns an error and the transcript so far.
func (p *player) play(ctx context.Context, steps []step) (*transcript, error) {
	defer func() {
		for _, w := range p.watches {
			w.close()
		}
	}()

	t := &transcript{}
	for i := range steps {
		s := &steps[i]
		a, err := p.runStep(ctx, s)
		if err != nil {
			return t, fmt.Errorf("line %d: %s: %w", s.line, s, err)
		}
		a.step = s.String()
		a.line = s.line
		t.answers = append(t.answers, *a)

		for _, binding := range s.lets {
			value, err := a.field(binding.path)
			if err != nil {
				return t, fmt.Errorf("line %d: %s: let %s: %w", s.line, s, binding.name, err)
			}
			p.vars[binding.name] = value
		}
	}
	return t, nil
}

// runStep runs one step within stepTimeout, and returns the server's answer.
func (p *player) runStep(ctx context.Context, s *step) (*answer, error) {
	timedOut := fmt.Errorf("no response within %v", stepTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, stepTimeout, timedOut)
	defer cancel()

	switch s.verb {
	case "WATCH":
		return p.openWatch(ctx, s)
	case "READ":
		return p.readEvents(ctx, s)
	case "CLOSE":
		return p.closeWatch(s)
	case "COMPACT":
		return &answer{status: "compacted"}, p.server.compact(ctx)
	case "$":
		return p.runCommand(ctx, s)
	}
	return p.runRequest(ctx, s)
}

// runRequest runs a step whose verb is an HTTP method.
func (p *player) runRequest(ctx context.Context, s *step) (*answer, error) {
	response, err := p.send(ctx, s.verb, s.target, s)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	return newAnswer(response, body)
}

// comparedHeaders are the response headers that clients use.
var comparedHeaders = []string{"Content-Type", "Warning", "Retry-After", "Allow"}

// newAnswer returns the parts of a response that are compared.
func newAnswer(response *http.Response, body []byte) (*answer, error) {
	a := &answer{status: response.Status}
	for _, name := range comparedHeaders {
		for _, value := range response.Header.Values(name) {
			a.headers = append(a.headers, name+": "+value)
		}
	}

	body, err := toJSON(response.Header.Get("Content-Type"), body)
	if err != nil {
		return nil, err
	}
	a.setBody(body)
	return a, nil
}

// send sends a request with the headers and the body of a step. It expands the
// variables in the path and the body, and fails if the path uses an undefined
// one. The caller must close the body of the response.
func (p *player) send(ctx context.Context, method, path string, s *step) (*http.Response, error) {
	path = p.expandVariables(path)
	if unknown := variable.FindString(path); unknown != "" {
		return nil, fmt.Errorf("%s is not defined", unknown)
	}

	header := http.Header{"User-Agent": {userAgent}}
	if s.body != "" {
		header.Set("Content-Type", "application/json")
	}
	for _, h := range s.headers {
		header.Set(h[0], h[1])
	}
	body, err := fromJSON(header.Get("Content-Type"), []byte(p.expandVariables(s.body)))
	if err != nil {
		return nil, err
	}

	request, err := http.NewRequestWithContext(ctx, method, p.server.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	return p.server.client.Do(request)
}

// runCommand runs a "$" step in a shell whose kubectl talks to p.server. The
// answer has the command's exit status, and its standard output and error.
func (p *player) runCommand(ctx context.Context, s *step) (*answer, error) {
	cmd := exec.CommandContext(ctx, "sh", "-c", p.expandVariables(s.target))
	cmd.Env = append(os.Environ(),
		"HOME="+p.home,
		"KUBECONFIG="+p.server.kubeconfig,
		"PATH="+p.bin+":"+os.Getenv("PATH"),
	)
	cmd.Dir = p.home
	cmd.Stdin = strings.NewReader(p.expandVariables(s.body))
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %s", context.Cause(ctx), out)
	}

	// A command may fail, as long as it fails with both servers.
	a := &answer{status: "exit 0"}
	if err != nil {
		a.status = err.Error()
	}
	a.setBody(out)
	return a, nil
}
