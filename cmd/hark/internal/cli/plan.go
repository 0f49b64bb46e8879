package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	namespace string // those of the flags, joined by commas; "" for all
	home      string // the first namespace, without --all-namespaces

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
	checked := map[string]bool{"": true, metav1.NamespaceDefault: true}
	for _, f := range found {
		if !checked[f.Namespace] && err == nil {
			checked[f.Namespace], err = true, p.checkNamespace(ctx, f.Namespace)
		}
	}
	return found, err
}

func (p *watchPlan) connect() error {
	client, namespace, err := p.flags.connection.client()
	if err != nil {
		return err
	}
	p.client, p.namespace, p.home = client, cmp.Or(strings.Join(p.flags.connection.namespaces, ","), namespace), namespace
	if p.flags.allNamespaces {
		p.namespace = ""
	}
	return nil
}

// foundTarget is a target in one namespace, and its kind, or the error if the server does not have the
// kind yet.
type foundTarget struct {
	follow.Selection
	target  target
	kind    kube.Kind
	missing *kube.NoKindError
}

// find looks up the kind of each target. If two arguments name the same kind
// ("po", "pods"), it is watched once.
func (p *watchPlan) find(ctx context.Context) ([]foundTarget, error) {
	var out []foundTarget
	taken := follow.Selections{}
	for _, t := range p.targets {
		kind, err := p.resolve(ctx, t.kind)
		missing, isMissing := errors.AsType[*kube.NoKindError](err)
		switch {
		case isMissing && t.kind == "all": // kubectl get has this word for several types
			return nil, newFailure(missing.Error(), p.session.say(text.TryTypes, "command", p.session.command), err)
		case isMissing && p.waitsFor(t.kind, missing):
			for _, s := range p.selections(t, true) {
				out = append(out, foundTarget{Selection: s, target: t, missing: missing})
			}
			continue
		case err != nil:
			return nil, err
		case !kind.Watchable:
			return nil, &failure{code: exitError, try: p.session.say(text.TryWatchable), message: fmt.Sprintf(
				"Error from server (MethodNotAllowed): the server does not allow this method on the requested resource: watch %s", kind)}
		}
		for _, s := range p.selections(t, kind.Namespaced) {
			added, err := taken.Add(kind, s)
			if err != nil {
				return nil, usageError(err.Error(), p.session.command+" watch --help")
			}
			if added {
				out = append(out, foundTarget{Selection: s, target: t, kind: kind})
			}
		}
	}
	return out, nil
}

// selections applies the flags to a target, and returns one selection for each namespace.
func (p *watchPlan) selections(t target, namespaced bool) (all []follow.Selection) {
	s := follow.Selection{Name: t.name, LabelSelector: t.selector, FieldSelector: cmp.Or(t.fieldSelector, p.flags.fieldSelector)}
	if t.name == "" {
		s.LabelSelector = cmp.Or(t.selector, p.flags.selector)
	}
	if !namespaced || t.namespaces == everyNamespace {
		return []follow.Selection{s}
	}
	for s.Namespace = range strings.SplitSeq(cmp.Or(t.namespaces, p.namespace), ",") {
		all = append(all, s)
	}
	return all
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
func (p *watchPlan) checkNamespace(ctx context.Context, namespace string) error {
	if p.flags.connection.inPod() {
		return nil
	}
	err := p.getNamespace(ctx, namespace)
	if !apierrors.IsNotFound(err) || !p.flags.wait {
		return err
	}
	p.say(text.WaitingForNamespace, "namespace", namespace)
	err = p.poll(ctx, func() bool { return p.getNamespace(ctx, namespace) == nil })
	if err == nil {
		p.say(text.NamespaceAppeared, "namespace", namespace)
	}
	return err
}

func (p *watchPlan) getNamespace(ctx context.Context, namespace string) error {
	_, err := briefly(ctx, p.client, p.flags.connection.patience(), func(ctx context.Context) (any, error) {
		clients, err := kubernetes.NewForConfigAndClient(p.client.Config(), p.client.HTTP())
		if err != nil {
			return nil, err
		}
		return clients.CoreV1().Namespaces().Get(ctx, namespace, metav1.GetOptions{})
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
		Client: p.client, NoWait: p.flags.noWait, Lang: p.session.lang, Say: p.line,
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
	p.printing.ShowKind = slices.ContainsFunc(found, func(f foundTarget) bool { return f.target != found[0].target })
	p.banner(found)
	options := p.following()
	options.Printer, options.Out, options.HideManagedFields = printer.New(p.printing), p.session.out, !p.flags.managedFields
	if p.board != nil && p.board.Dashboard != nil {
		options.Show = p.board.show
		go p.board.AskServer(ctx, p.client)
		p.say(text.Dashboard, "url", p.board.url)
	}
	// Protobuf would lose the fields that this program's client-go does not know.
	options.JSON = p.recorder != nil || p.printing.Diff || p.printing.Format == printer.JSON || p.printing.Format == printer.YAML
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
		targets = append(targets, follow.Target{Selection: f.Selection, Resolve: p.kindOf(f), AnyVersion: !hasVersion(f.target.kind)})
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
		go p.board.showMissing(missing, f.target.kind, f.Namespace, f.missing)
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

// named lists the targets, and reports whether any of them uses the namespaces of the flags.
func (p *watchPlan) named(found []foundTarget) (list string, namespaced bool) {
	var kinds []string
	for _, f := range found {
		t := f.target
		if f.missing == nil {
			t.kind = f.kind.GVK.Kind
		}
		if !slices.Contains(kinds, t.String()) {
			kinds = append(kinds, t.String())
		}
		namespaced = namespaced || t.namespaces == "" && (f.missing != nil || f.kind.Namespaced)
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
