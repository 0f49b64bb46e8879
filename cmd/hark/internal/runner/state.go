package runner

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/connection"
)

// The file of "hark run --state" keeps failures from one process to the next.
// It is opened in two steps. New locks and reads it, so that a damaged or busy
// file is reported at once. Whether the file belongs to this command can only
// be checked when the cluster and the selected types are known, and the command
// then calls ClaimState.

// lockAndReadState locks the state file and reads it into r.Options.State.
// Without --state it does nothing. After an error, the file is not locked.
func (r *Runner) lockAndReadState() error {
	path := r.flags.State
	if path == "" {
		return nil
	}

	// A dry run does not write the file, so it needs no lock.
	if !r.flags.DryRun {
		unlock, err := engine.LockState(path)
		if err != nil {
			return r.stateError(err)
		}
		r.Unlock = unlock
	}

	state, err := engine.ReadState(path)
	if err != nil {
		r.Unlock()
		return r.stateError(err)
	}
	if r.flags.retryParked {
		state.RetryParked()
	}
	r.Options.State = state
	return nil
}

// Targets are the types of a command, with their names and options.
type Targets interface {
	// HasTargets reports whether the Types of a saved engine.Scope name these targets.
	HasTargets(ctx context.Context, types string) (bool, error)
}

// ClaimState ties the state file to the objects that scope describes. It fails
// if the file was saved for other objects. Otherwise it sets r.Options.Save,
// and saves the file once, so that a write error appears before the first run.
//
// Without --state it does nothing, and for a dry run it only checks the scope.
func (r *Runner) ClaimState(ctx context.Context, scope engine.Scope, targets Targets) error {
	path := r.flags.State
	state := r.Options.State
	if state == nil {
		return nil
	}

	// An address may hold a password, which does not identify the cluster.
	scope.Cluster = connection.RedactAddress(scope.Cluster)
	if state.Scope != nil {
		state.Scope.Cluster = connection.RedactAddress(state.Scope.Cluster)
		hasSameTypes, err := targets.HasTargets(ctx, state.Scope.Types)
		if err != nil {
			return err
		}
		if hasSameTypes {
			state.Scope.Types = scope.Types
		}

		if what, kept, asked := state.Scope.Difference(scope); what != "" {
			message := r.env.Say(text.StateOfOtherCommand, "file", path, "what", what,
				"kept", strconv.Quote(kept), "asked", strconv.Quote(asked))
			return cmdutil.NewFailure(message, r.env.Say(text.TryOtherState, "file", console.Quote(path)), nil)
		}
	}

	if r.flags.DryRun {
		return nil
	}
	r.Options.Save = func(s *engine.State) error {
		s.Scope = &scope
		return engine.WriteState(path, s)
	}
	if err := r.Options.Save(state); err != nil {
		return r.stateError(err)
	}
	return nil
}

// stateError adds advice to an error of the state file.
func (r *Runner) stateError(err error) error {
	path := r.flags.State
	if used, ok := errors.AsType[*engine.InUseError](err); ok {
		message := r.env.Say(text.StateInUse, "file", path, "process", cmp.Or(used.Process, "?"))
		return cmdutil.NewFailure(message, r.env.Say(text.TryOwnState), err)
	}

	message := "--state: " + err.Error()
	try := r.env.Say(text.TryStateFile, "file", console.Quote(path))
	switch {
	case errors.Is(err, engine.ErrNewerState):
		message = r.env.Say(text.StateOfNewerVersion, "file", path)
		try = r.env.Say(text.TryUpgrade)
	case errors.Is(err, engine.ErrEmptyState):
		message = r.env.Say(text.StateEmpty, "file", path)
		try = r.env.Say(text.TryRestoreState, "file", console.Quote(path))
	case errors.Is(err, engine.ErrStateTooLarge):
		message = r.env.Say(text.StateTooLarge, "file", path, "limit", strconv.Itoa(engine.MaxStateBytes>>20))
	}
	return cmdutil.NewFailure(message, try, err)
}
