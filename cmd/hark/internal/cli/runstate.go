package cli

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// readState locks and reads the state file.
func (p *runPlan) readState() error {
	path := p.run.state
	if path == "" {
		return nil
	}
	if !p.run.dryRun { // a dry run does not write the file
		unlock, err := engine.LockState(path)
		if err != nil {
			return p.stateError(err)
		}
		p.unlock = unlock
	}
	state, err := engine.ReadState(path)
	if err != nil {
		p.unlock()
		return p.stateError(err)
	}
	if p.run.retryParked {
		state.RetryParked()
	}
	p.options.State = state
	return nil
}

// claimState rejects a state file that was saved for other objects. It also writes
// the file, so that a write error appears before the first run.
func (p *runPlan) claimState(scope engine.Scope) error {
	path, state := p.run.state, p.options.State
	if state == nil {
		return nil
	}
	if state.Scope != nil {
		if what, kept, asked := state.Scope.Difference(scope); what != "" {
			message := p.session.say(text.StateOfOthers, "file", path, "what", what, "kept", strconv.Quote(kept), "asked", strconv.Quote(asked))
			return newFailure(message, p.session.say(text.TryOtherState, "file", shellWord(path)), nil)
		}
	}
	if p.run.dryRun {
		return nil
	}
	p.options.Save = func(s *engine.State) error {
		s.Scope = &scope
		return engine.WriteState(path, s)
	}
	if err := p.options.Save(state); err != nil {
		return p.stateError(err)
	}
	return nil
}

func (p *runPlan) stateError(err error) error {
	path := p.run.state
	if used, ok := errors.AsType[*engine.InUseError](err); ok {
		return newFailure(p.session.say(text.StateInUse, "file", path, "process", cmp.Or(used.Process, "?")), p.session.say(text.TryOwnState), err)
	}
	return newFailure("--state: "+err.Error(), p.session.say(text.TryStateFile, "file", shellWord(path)), err)
}

// scope returns the objects that the state covers. It uses the types as the user
// wrote them, because the server may not have them yet.
func (p *runPlan) scope() engine.Scope {
	var types []string
	for _, t := range p.targets {
		types = append(types, t.String())
	}
	slices.Sort(types)
	return engine.Scope{
		Cluster: p.client.Config().Host, Types: strings.Join(types, ","), Namespace: p.namespace,
		Selector: p.flags.selector, FieldSelector: p.flags.fieldSelector,
	}
}
