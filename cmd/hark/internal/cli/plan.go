package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/record"
)

// watchPlan is a "hark watch" whose flags and arguments have been checked.
type watchPlan struct {
	session  *session
	flags    *watchFlags
	targets  []target
	printing printer.Options

	client    *kube.Client
	namespace string // "" for all
	home      string // the namespace without --all-namespaces

	recording  *recordFlags // nil for a command that does not record
	recordOnly bool         // nothing is printed
	daemon     bool         // waits for the server without --wait
	recorder   *record.Recorder
	board      *board  // nil for a command that has none
	health     *health // nil without --health

	synced bool       // all targets have been listed
	timed  bool       // lines on standard error begin with the time
	mu     sync.Mutex // one line at a time on standard error
}

// run prepares the targets, prints what is watched, and watches. It fails if the time of --for
// ends before all targets are listed.
func (p *watchPlan) run(ctx context.Context) (err error) {
	defer func() {
		if errors.Is(err, errTimeUp) && !p.synced {
			err = newFailure(p.session.say(text.NeverSynced), p.session.say(text.TryLonger), nil)
		}
	}()
	if err := p.connect(); err != nil {
		return err
	}
	defer p.client.CloseIdle()
	found, err := p.prepare(ctx)
	if err != nil {
		return err
	}
	return p.recorded(ctx, found, p.follow)
}

// prepare looks up the targets and checks that they can be watched. A command that
// runs forever, or has --wait, waits for a server that does not answer.
func (p *watchPlan) prepare(ctx context.Context) ([]foundTarget, error) {
	found, err := p.look(ctx)
	if !isAway(err) || p.flags.noWait || !p.flags.wait && !p.daemon {
		return found, err
	}
	p.line(text.Printable(oneLine(p.session.failureOf(err).message)))
	p.say(text.WaitingForServer)
	ended := p.poll(ctx, func() bool {
		found, err = p.look(ctx)
		return !isAway(err)
	})
	if ended != nil {
		return nil, ended
	}
	return found, err
}

func (p *watchPlan) look(ctx context.Context) ([]foundTarget, error) {
	found, err := p.find(ctx)
	if err != nil {
		return nil, err
	}
	return found, p.checkNamespace(ctx, found)
}

func (p *watchPlan) connect() error {
	client, namespace, err := p.flags.connection.client()
	if err != nil {
		return err
	}
	p.client, p.namespace, p.home = client, namespace, namespace
	if p.flags.allNamespaces {
		p.namespace = ""
	}
	return nil
}

// foundTarget is a target and its kind, or the error if the server does not have the
// kind yet.
type foundTarget struct {
	target  target
	kind    kube.Kind
	missing *kube.NoKindError
}

// find looks up the kind of each target. If two arguments name the same kind
// ("po", "pods"), it is watched once.
func (p *watchPlan) find(ctx context.Context) ([]foundTarget, error) {
	var out []foundTarget
	for _, t := range p.targets {
		kind, err := p.resolve(ctx, t.kind)
		missing, isMissing := errors.AsType[*kube.NoKindError](err)
		switch {
		case isMissing && t.kind == "all": // kubectl get has this word for several types
			return nil, newFailure(missing.Error(), p.session.say(text.TryTypes, "command", p.session.command), err)
		case isMissing && p.waitsFor(t.kind, missing):
			out = append(out, foundTarget{target: t, missing: missing})
			continue
		case err != nil:
			return nil, err
		case !kind.Watchable:
			return nil, &failure{code: exitError, try: p.session.say(text.TryWatchable), message: fmt.Sprintf(
				"Error from server (MethodNotAllowed): the server does not allow this method on the requested resource: watch %s", kind)}
		}
		same := func(f foundTarget) bool { return f.kind == kind && f.target.name == t.name }
		if !slices.ContainsFunc(out, same) {
			out = append(out, foundTarget{target: t, kind: kind})
		}
	}
	return out, nil
}

// waitsFor reports whether to wait for an unknown type: with --wait, or if its
// name contains its group. Only a custom resource can get another version.
func (p *watchPlan) waitsFor(kind string, missing *kube.NoKindError) bool {
	return p.flags.wait && missing.Served == "" || fullForm(kind) && !p.flags.noWait
}

func (p *watchPlan) resolve(ctx context.Context, kind string) (kube.Kind, error) {
	return briefly(ctx, p.client, p.flags.connection.patience(), func(ctx context.Context) (kube.Kind, error) {
		return p.client.Resolve(ctx, kind)
	})
}

// checkNamespace rejects a namespace that does not exist, or waits for it with
// --wait. Without permission to read the namespace it reports nothing.
func (p *watchPlan) checkNamespace(ctx context.Context, found []foundTarget) error {
	namespaced := func(f foundTarget) bool { return f.missing != nil || f.kind.Namespaced }
	if p.namespace == "" || p.namespace == metav1.NamespaceDefault || p.flags.connection.inPod() || !slices.ContainsFunc(found, namespaced) {
		return nil
	}
	err := p.getNamespace(ctx)
	if !apierrors.IsNotFound(err) || !p.flags.wait {
		return err
	}
	p.say(text.WaitingForNamespace, "namespace", p.namespace)
	err = p.poll(ctx, func() bool { return p.getNamespace(ctx) == nil })
	if err == nil {
		p.say(text.NamespaceAppeared, "namespace", p.namespace)
	}
	return err
}

func (p *watchPlan) getNamespace(ctx context.Context) error {
	_, err := briefly(ctx, p.client, p.flags.connection.patience(), func(ctx context.Context) (any, error) {
		clients, err := kubernetes.NewForConfigAndClient(p.client.Config(), p.client.HTTP())
		if err != nil {
			return nil, err
		}
		return clients.CoreV1().Namespaces().Get(ctx, p.namespace, metav1.GetOptions{})
	})
	if apierrors.IsForbidden(err) {
		return nil
	}
	return err
}

// firstPoll is the first pause of poll.
func (s *session) firstPoll() time.Duration { return cmp.Or(s.hooks.poll, time.Second) }

// poll calls done until it returns true: every second at first, then less often.
func (p *watchPlan) poll(ctx context.Context, done func() bool) error {
	first := p.session.firstPoll()
	for pause := first; ; pause = min(2*pause, 5*first) {
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
		if done() {
			return nil
		}
	}
}

// following returns the options that all commands share.
func (p *watchPlan) following() follow.Options {
	return follow.Options{
		Client: p.client, Namespace: p.namespace, LabelSelector: p.flags.selector, FieldSelector: p.flags.fieldSelector,
		NoWait: p.flags.noWait, Lang: p.session.lang, Say: p.line,
		Reflector: p.session.hooks.reflector, Ready: p.session.hooks.ready, Record: p.recorder,
	}
}

// follow prints what is watched, and watches it.
func (p *watchPlan) follow(ctx context.Context, found []foundTarget) error {
	for _, f := range found {
		if f.missing == nil {
			p.printing.Kinds = append(p.printing.Kinds, follow.PrintedKind(f.kind))
		}
	}
	p.printing.ShowKind = len(found) > 1
	p.banner(found)
	options := p.following()
	options.Printer, options.Out, options.KeepManagedFields = printer.New(p.printing), p.session.out, p.flags.managedFields
	if p.board != nil && p.board.Dashboard != nil {
		options.Show = p.board.show
		go p.board.AskServer(ctx, p.client)
		p.say(text.Dashboard, "url", p.board.url)
	}
	if p.recorder != nil {
		options.JSON = true // is recorded as the server wrote it
	}
	if p.recordOnly {
		options.Handle = func(kube.Kind, informer.Event) {}
	}
	follower := follow.New(options)
	err := follower.Run(ctx, p.followed(found))
	p.synced = follower.Synced() == len(found)
	return err
}

// followed are the things to follow.
func (p *watchPlan) followed(found []foundTarget) []follow.Target {
	var targets []follow.Target
	for _, f := range found {
		targets = append(targets, follow.Target{Name: f.target.name, Resolve: p.kindOf(f), AnyVersion: !hasVersion(f.target.kind)})
	}
	return targets
}

// kindOf returns a function that resolves the kind of a target.
func (p *watchPlan) kindOf(f foundTarget) func(context.Context) (kube.Kind, error) {
	return func(ctx context.Context) (kube.Kind, error) {
		if f.missing == nil {
			return f.kind, nil
		}
		waiting := p.session.say(text.WaitingForKind, "kind", f.target.kind, "reason", f.missing.Error())
		p.line(waiting)
		p.health.note(waiting)
		missing, found := context.WithCancel(ctx)
		defer found()
		go p.board.showMissing(missing, f.target.kind, p.namespace, f.missing)
		var kind kube.Kind
		err := p.poll(ctx, func() bool {
			var err error
			kind, err = p.resolve(ctx, f.target.kind)
			return err == nil && kind.Watchable
		})
		if err == nil {
			p.say(text.KindAppeared, "kind", f.target.kind)
		}
		return kind, err
	}
}

// banner prints what is watched, in the chapter's wording.
func (p *watchPlan) banner(found []foundTarget) {
	list, namespaced := p.named(found)
	switch {
	case p.recordOnly:
		p.say(text.Recording, "kinds", list, "file", p.recording.said(p.session))
	case !namespaced:
		p.say(text.WatchingCluster, "kinds", list)
	case p.namespace == "":
		p.say(text.WatchingAll, "kinds", list)
	default:
		p.say(text.WatchingNamespace, "kinds", list, "namespace", p.namespace)
	}
}

// named lists the targets, and reports whether any of them is namespaced.
func (p *watchPlan) named(found []foundTarget) (list string, namespaced bool) {
	var kinds []string
	for _, f := range found {
		name := f.kind.GVK.Kind
		if f.missing != nil {
			name = f.target.kind
		}
		if f.target.name != "" {
			name += "/" + f.target.name
		}
		kinds = append(kinds, name)
		namespaced = namespaced || f.missing != nil || f.kind.Namespaced
	}
	return text.Printable(p.session.lang.List(kinds)), namespaced
}

func (p *watchPlan) say(m text.Message, pairs ...string) { p.line(p.session.say(m, pairs...)) }

// line writes a line to standard error and ignores errors.
func (p *watchPlan) line(line string) {
	if p.timed {
		line = "[" + time.Now().Format(clock) + "] " + line
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	_, _ = fmt.Fprintln(p.session.Err, text.PrintableLines(line))
}
