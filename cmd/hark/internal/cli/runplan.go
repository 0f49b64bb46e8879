package cli

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/cmd/hark/internal/cli/tracing"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/console"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
)

// runPlan is a "hark run" whose flags and arguments have been checked.
type runPlan struct {
	*watchPlan
	run      *runFlags
	command  hook.Command
	options  engine.Options
	output   *runOutput
	replayed *openedRecording // what is replayed, nil for a cluster
	unlock   func()           // gives up the state file
	judged   bool             // the engine has ended, and verdict says how

	elector *replicas.Elector // nil without --leader-elect
}

// runProgram checks the flags and arguments, then runs the program until ctx ends.
func (s *session) runProgram(cmd *cobra.Command, f *runFlags, args []string) error {
	plan, err := s.planRun(cmd, f, args)
	if err != nil {
		return err
	}
	defer plan.unlock()
	ctx, cancel, err := s.limited(cmd, *f.watching.limit)
	if err != nil {
		return err
	}
	defer cancel()
	if plan.board, err = s.openDash(cmd, f.watching.dash, "hark run "+filepath.Base(plan.command.Path)); err != nil {
		return err
	}
	defer plan.board.close()
	stop, err := plan.serveHealth()
	if err != nil {
		return err
	}
	defer stop()
	return plan.ended(ctx, plan.work(ctx))
}

// ended returns nil if err is only the end of ctx. For a command that ends by
// itself, an earlier end of ctx is an error too.
func (p *runPlan) ended(ctx context.Context, err error) error {
	err = p.session.ended(ctx, err)
	if err == nil && p.options.Finite && !p.judged {
		return p.incomplete()
	}
	return err
}

// planRun makes all checks that need no server.
func (s *session) planRun(cmd *cobra.Command, f *runFlags, args []string) (*runPlan, error) {
	wrong := func(err error) (*runPlan, error) { return nil, usageError(err.Error(), s.tryHelp(cmd)) }
	dash := cmd.ArgsLenAtDash()
	if dash < 0 || dash == len(args) {
		return nil, s.noProgram(cmd)
	}
	targets, err := f.watching.targets(args[:dash])
	if err != nil {
		return wrong(err)
	}
	return s.planProgram(cmd, f, args[dash:], &watchPlan{session: s, flags: f.watching, targets: targets, daemon: !f.once}, f.once)
}

// planProgram checks the program and its flags. finite means that the command ends
// by itself.
func (s *session) planProgram(cmd *cobra.Command, f *runFlags, program []string, watching *watchPlan, finite bool) (*runPlan, error) {
	if f.once && !f.watching.wait {
		f.watching.noWait = true
	}
	options, err := f.options(cmd, finite)
	if refused, ok := errors.AsType[*failure](err); ok {
		refused.try = cmp.Or(refused.try, s.tryHelp(cmd))
		return nil, refused
	}
	if err != nil {
		return nil, usageError(err.Error(), s.tryHelp(cmd))
	}
	if f.recording != nil {
		if err := f.recording.check(s, cmd); err != nil {
			return nil, err
		}
	}
	if err := f.replicas.check(s, cmd); err != nil {
		return nil, err
	}
	command, err := s.checkProgram(cmd, f, program)
	if err != nil {
		return nil, err
	}
	watching.timed = true
	plan := &runPlan{watchPlan: watching, run: f, command: command, options: options, unlock: func() {}}
	return plan, plan.readState()
}

// work prepares the targets, prints what is run, and runs it.
func (p *runPlan) work(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if err := p.connect(); err != nil {
		return err
	}
	defer p.client.CloseIdle()
	stopSharing, err := p.shareConnection()
	if err != nil {
		return err
	}
	defer stopSharing()
	if err := p.claimState(p.scope()); err != nil {
		return err
	}
	found, err := p.prepare(ctx)
	if err != nil {
		return err
	}
	if err := p.electing(); err != nil {
		return err
	}
	p.health.note(p.session.say(text.ListingObjects))
	p.recording = p.run.recording
	return p.recorded(ctx, found, func(ctx context.Context, found []foundTarget) error {
		return p.operate(ctx, cancel, func() { p.announce(found) }, (&liveFeed{plan: p, found: found}).feed)
	})
}

// operate runs the program for the changes of a feed.
func (p *runPlan) operate(ctx context.Context, cancel context.CancelCauseFunc, announce func(), feed func(context.Context, *engine.Engine) error) error {
	p.output = &runOutput{plan: p.watchPlan, failed: cancel, loops: p.options.Loops, printed: map[string]bool{}}
	program, closeProgram := p.program()
	traces, endTraces := tracing.Observer(p.session.Getenv, func(err error) {
		p.say(text.TracesFailed, "reason", err.Error())
	})
	defer endTraces()
	p.options.Program, p.options.Name = program, strings.ToValidUTF8(filepath.Base(p.command.Path), "\uFFFD")
	p.options.OnEnd, p.options.OnLoop, p.options.OnProblem = p.output.run, p.output.loop, p.output.problem
	p.options.OnWhenError, p.options.OnSaveError = p.output.whenError, p.output.saveError
	announce()
	if p.board != nil && p.board.Dashboard != nil {
		if p.client != nil {
			go p.board.AskServer(ctx, p.client)
		}
		p.say(text.Dashboard, "url", p.board.url)
	}
	said := p.sayEnding(ctx)
	runs := engine.New(p.options)
	if traces != nil {
		runs.Attach(traces, "")
	}
	p.health.observe(runs)
	leaveElection := p.joinElection(ctx)
	summary, err := runs.Run(ctx, func(ctx context.Context) error { return feed(ctx, runs) })
	unreleased := leaveElection()
	closeProgram()
	said() // the message must come before the summary
	if err == nil || summary.Runs > 0 {
		p.output.summary(&summary, p.run.dryRun)
	}
	p.judged = true
	if failed := p.session.out.failed(); err == nil && !console.ReaderGone(failed) {
		err = failed
	}
	return cmp.Or(err, p.verdict(&summary), unreleased)
}

// sayEnding prints, when ctx ends, that the end has begun because of Ctrl+C or
// --for. stop cancels it, or waits until the message is printed.
func (p *runPlan) sayEnding(ctx context.Context) (stop func()) {
	said := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(said)
		switch cause := context.Cause(ctx); {
		case errors.Is(cause, errInterrupted):
			p.say(text.RunEnding, "grace", p.run.grace.String())
		case errors.Is(cause, errTimeUp):
			p.say(text.RunTimeUp, "grace", p.run.grace.String())
		}
	})
	return func() {
		if !cancel() {
			<-said
		}
	}
}

// program returns the program for each key, and a function that closes it.
func (p *runPlan) program() (engine.Program, func()) {
	killAfter := p.run.replicas.killAfter(p.session.hooks.killAfter)
	switch {
	case p.run.dryRun:
		return &dryRun{command: p.command, output: p.output}, func() {}
	case p.run.stream:
		stream := &hook.Stream{Command: p.command, Output: p.output, KillAfter: killAfter}
		return stream, stream.Close
	}
	return &hook.Once{Command: p.command, Output: p.output, KillAfter: killAfter}, func() {}
}

// announce prints the program and its targets.
func (p *runPlan) announce(found []foundTarget) {
	kinds, namespaced := p.named(found)
	command := filepath.Base(p.command.Path)
	switch {
	case !namespaced:
		p.say(text.RunningCluster, "command", command, "kinds", kinds)
	case p.namespace == "":
		p.say(text.RunningAll, "command", command, "kinds", kinds)
	default:
		p.say(text.RunningNamespace, "command", command, "kinds", kinds, "namespace", p.namespace)
	}
}

// verdict returns an error if objects are not done at the end. With replicas only
// changes count that the next process may not see.
func (p *runPlan) verdict(s *controller.Summary) error {
	switch {
	case !s.Complete:
		return p.incomplete()
	case p.elector != nil && (p.output.left.Load() || s.ParkedRemovals > 0):
		return newFailure(p.session.say(text.HandOverFailed), p.session.say(text.TryLongerGrace), nil)
	case s.Clean() || p.elector != nil:
		return nil
	}
	f := p.undone(p.session.say(text.NotAllDone, "left", strconv.Itoa(s.Undone()), "objects", strconv.Itoa(s.Undone()+s.Done)))
	switch troubles := slices.Concat(s.ParkedKeys, s.FailingKeys); {
	case len(troubles) == 0 || p.replayed != nil && p.replayed.path == standardInput:
	case p.replayed != nil:
		k := troubles[0].Key
		f.try = p.session.command + " record show " + shellWord(p.replayed.path) + " " + shellWord(k.Resource+"/"+k.Name)
	case len(s.ParkedKeys) > 0 && p.run.state != "":
		f.try = p.session.say(text.TryRetryParked)
	default:
		f.try = p.session.say(text.TryMend)
	}
	return f
}

// incomplete returns the error of a command that ended before it knew all objects.
func (p *runPlan) incomplete() error {
	if p.replayed != nil {
		return p.undone(p.session.say(text.ReplayIncomplete))
	}
	return p.undone(p.session.say(text.RunIncomplete))
}

func (p *runPlan) undone(message string) *failure {
	return &failure{code: exitError, message: "error: " + message, undone: p.options.Finite}
}

// liveFeed is the feed of a cluster.
type liveFeed struct {
	plan  *runPlan
	found []foundTarget
}

func (f *liveFeed) feed(ctx context.Context, runs *engine.Engine) error {
	p := f.plan
	var left atomic.Int64 // targets whose existing objects have not all arrived
	left.Store(int64(len(f.found)))
	var kinds sync.Map // that have objects
	options := p.following()
	options.Say = func(line string) { p.health.note(line); p.line(line) }
	if p.run.once {
		options.Tries = finiteTries
	}
	// JSON, as the server writes it. Protobuf would lose fields that this program's
	// client-go does not know, and a program may write back its input.
	options.JSON = true
	options.Handle = func(kind kube.Kind, _ informer.Event) { kinds.Store(kind, true) }
	options.Ready = func() {
		if left.Add(-1) == 0 {
			f.sayUnselected(&kinds)
			_ = runs.Sync(ctx) // it fails only at the end
		}
		if p.session.hooks.ready != nil {
			p.session.hooks.ready()
		}
	}
	var shown sync.Map // resources on the dashboard
	options.Attach = func(source *kube.Source, i *informer.Informer) error {
		resource := source.Kind().String()
		if _, known := shown.LoadOrStore(resource, true); !known && p.board.Dashboard != nil {
			runs.Attach(p.board.Dashboard, resource)
		}
		return runs.AddSource(runs.Source(source, i))
	}
	err := follow.New(options).Run(ctx, p.followed(f.found))
	if refused, ok := errors.AsType[*follow.RefusedError](err); ok && refused.Err.Kind == watch.KindUnavailable {
		return &serverError{host: p.client.Config().Host, err: refused.Err}
	}
	return err
}

// sayUnselected names the types for which a selector matches nothing. The selector
// may be meant for another type.
func (f *liveFeed) sayUnselected(kinds *sync.Map) {
	p := f.plan
	selector := cmp.Or(p.flags.selector, p.flags.fieldSelector)
	if selector == "" || len(p.targets) < 2 {
		return
	}
	for _, found := range f.found {
		if selector != cmp.Or(found.LabelSelector, found.FieldSelector) {
			continue
		}
		if _, has := kinds.LoadOrStore(found.kind, true); !has && found.missing == nil {
			p.line(p.session.say(text.NoneSelected, "kind", found.kind.GVK.Kind, "selector", selector) + "\ntry: " + p.session.say(text.TryOneType))
		}
	}
}
