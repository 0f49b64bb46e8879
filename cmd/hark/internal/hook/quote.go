package hook

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/display/shorten"
)

// redactor removes the values of Secrets from what a program says. The error of a run
// quotes the program's answer or its last output, and ends up in the log and
// the state file. A program may well print the Secret that it was given, so
// each such text is redacted first, and then shortened.
type redactor struct {
	text       func(string) string // also removes color codes; see redact.Text
	hasSecrets bool
}

func redactorOf(secrets ...map[string]any) redactor {
	return redactor{text: redact.TextFunc(secrets...), hasSecrets: len(secrets) > 0}
}

// stderr redacts lines that are passed on. They keep their colors if there is nothing
// to search for.
func (hide redactor) stderr(block []byte) []byte {
	if !hide.hasSecrets {
		return block
	}
	return []byte(hide.text(string(block)))
}

// Limits of the output that an error quotes.
const (
	maxQuoted      = 512 // bytes
	maxQuotedLines = 3
)

// lastOutput returns the last lines of stderr, or of stdout if there are none,
// as one line for an error. It redacts the lines before it shortens them,
// because the rest of a value that was cut off would no longer be recognized.
func (hide redactor) lastOutput(stderr, stdout []string) string {
	last := stderr
	if len(last) == 0 {
		last = stdout
	}

	last = strings.Split(hide.text(strings.Join(last, "\n")), "\n")

	// Drop the oldest lines first, because truncate could cut into the newest.
	for len(last) > 1 && len(strings.Join(last, "; ")) > maxQuoted {
		last = last[1:]
	}
	return truncate(strings.Join(last, "; "))
}

func truncate(text string) string { return shorten.Middle(text, maxQuoted) }

// newRedactor returns a redactor for the values of all Secrets in the request:
// the old and new states of its own object, and the related objects. A redactor
// prepares its search at its first call, so it pays to use one for many texts.
func (r *Request) newRedactor() redactor {
	related := slices.Collect(maps.Values(r.Related))
	for _, byType := range r.Optional {
		related = slices.AppendSeq(related, maps.Values(byType))
	}

	versions := r.secretVersions()
	for _, objects := range related {
		for _, o := range objects {
			if secret := decodeSecret(o); secret != nil {
				versions = append(versions, secret)
			}
		}
	}
	return redactorOf(versions...)
}

// decodeSecret returns a related object if it is a Secret, and otherwise nil.
func decodeSecret(encoded json.RawMessage) (object map[string]any) {
	// Searching is far quicker than decoding. The first search is quicker still, because
	// it does not begin with a quote, of which JSON is full.
	if !bytes.Contains(encoded, []byte(`Secret"`)) || !bytes.Contains(encoded, []byte(`"Secret"`)) {
		return nil
	}

	_ = json.Unmarshal(encoded, &object) // it comes from Encode
	if object["apiVersion"] != "v1" || object["kind"] != "Secret" {
		return nil
	}
	return object
}

// secretVersions returns the known states of the request's object if it is a
// Secret.
func (r *Request) secretVersions() []map[string]any {
	if r.Key.APIVersion != "v1" || r.Key.Kind != "Secret" {
		return nil
	}

	// Values from between two runs occur only in the diffs. They are wrapped to
	// look like the data or the annotations of a Secret.
	versions := []map[string]any{r.Object, r.Last}
	for _, c := range r.Causes {
		if c.Diff == nil {
			continue
		}
		for _, d := range *c.Diff {
			values := map[string]any{"old": d.Old, "new": d.New}
			switch {
			case d.Path == "data": // all values at once
				versions = append(versions, secretWithData(d.Old), secretWithData(d.New))
			case strings.HasPrefix(d.Path, "data"): // a single value
				versions = append(versions, secretWithData(values))
			case d.Path == "metadata.annotations":
				versions = append(versions, r.secretWithAnnotations(d.Old), r.secretWithAnnotations(d.New))
			case strings.HasPrefix(d.Path, "metadata.annotations"):
				versions = append(versions, r.secretWithAnnotations(values))
			}
		}
	}
	return versions
}

// secretWithData returns an object that package redact reads like a Secret.
func secretWithData(data any) map[string]any { return map[string]any{"data": data} }

// secretWithAnnotations is like secretWithData.
func (r *Request) secretWithAnnotations(annotations any) map[string]any {
	return map[string]any{"metadata": map[string]any{
		"namespace": r.Key.Namespace, "name": r.Key.Name, "annotations": annotations,
	}}
}

// redactAnswer removes the values of Secrets from those fields of an answer
// that an error may quote.
func (hide redactor) redactAnswer(a *answer) {
	for _, text := range [...]*string{a.Park, a.Error} {
		if text != nil {
			*text = hide.text(*text)
		}
	}

	// A valid duration must stay as it is, even if a Secret has the same value.
	// Only an invalid one is quoted. The error of parsePause is not shown here, so
	// it needs no field name.
	for _, text := range [...]*string{a.RequeueAfter, a.RetryAfter} {
		if text == nil {
			continue
		}
		if _, err := parsePause("", *text); err != nil {
			*text = hide.text(*text)
		}
	}
}
