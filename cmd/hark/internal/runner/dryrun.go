package runner

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/display/redact"
)

// dryRun takes the place of the user's program with "hark run --dry-run". It
// prints the command that would run, and the changes that cause the run.
type dryRun struct {
	command hook.Command
	output  *reporter
}

// Run implements engine.Program.
func (d *dryRun) Run(_ context.Context, r *hook.Request) (hook.Result, error) {
	args, err := d.command.ArgsFor(r.Key)
	if err != nil {
		return hook.Result{}, err
	}

	// The output below replaces the usual line about a successful run.
	d.output.markPrinted(r.Key.String())

	words := []string{console.Quote(d.command.Path)}
	for _, arg := range args {
		words = append(words, console.Quote(arg))
	}
	var causes []string
	for _, c := range r.Causes {
		causes = append(causes, string(c.Type)+" ("+c.Cause+")")
	}

	env := d.output.env
	line := env.Say(text.WouldRun,
		"key", r.Key.String(), "command", strings.Join(words, " "), "causes", env.Lang.List(causes))
	block := []byte(timePrefix() + text.Printable(line) + "\n")
	if _, err := env.Stdout.Write(appendChanges(block, r)); err != nil {
		// A retry of this object would not help, so end the whole command.
		d.output.abort(fmt.Errorf("standard output: %w", err))
	}
	return hook.Result{}, nil
}

// appendChanges appends a line for each changed field and each changed related
// object of a request.
func appendChanges(block []byte, r *hook.Request) []byte {
	for _, c := range r.Causes {
		if c.Key != nil {
			block = fmt.Appendf(block, "    %s %s\n", text.Printable(c.Key.String()), c.Type)
		}
		if c.Diff != nil {
			for _, change := range maskSecrets(r, *c.Diff) {
				block = printer.AppendChange(block, change)
			}
		}
	}
	return block
}

// maskSecrets returns the changes with masks in place of their values if the
// request is for a Secret, and otherwise as they are. It masks all fields,
// because an annotation may hold a copy of the data. It does not modify its
// arguments.
func maskSecrets(r *hook.Request, changes []diff.Change) []diff.Change {
	if r.Key.APIVersion != "v1" || r.Key.Kind != "Secret" {
		return changes
	}

	changes = slices.Clone(changes)
	for i := range changes {
		c := &changes[i]
		if c.Op != diff.Added {
			c.Old = redact.Mask
		}
		if c.Op != diff.Removed {
			c.New = redact.MaskChanged
		}
	}
	return changes
}
