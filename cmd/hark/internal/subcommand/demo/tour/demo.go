package tour

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strconv"
	"time"

	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/kube"
)

// Options configures a demo. Out and Kubeconfig are required.
type Options struct {
	// Out receives all output.
	Out *cmdutil.Output
	// Kubeconfig is the path to which the demo writes its kubeconfig. The caller
	// removes the file.
	Kubeconfig string
	// Lang is the language of the narration. Default English.
	Lang text.Lang
	// Color colours the event types, such as Added and Deleted.
	Color bool
	// Pause is the time between steps, so that people can read along. The
	// simulated pods take about as long to start and stop. 0 means 1 s.
	Pause time.Duration
	// Pods is the number of pods that both informers cache when their memory is
	// compared. 0 means defaultPods.
	Pods int
	// For is the value of --for, or 0 if there is no limit. The demo only
	// prints it. It is up to the caller to end the context of Run after this
	// time, with a cause that matches context.DeadlineExceeded.
	For time.Duration
	// Dash shows the demo's informers and controllers in a browser. Nil means no
	// dashboard.
	Dash *dash.Dashboard
	// DashURL is the address at which the caller serves Dash.
	DashURL string
}

const (
	// namespace is the one whose pods and Deployments appear on the screen.
	namespace = "default"
	// stepTimeout limits each call of await, so that a demo that is stuck fails
	// instead of hanging.
	stepTimeout = 30 * time.Second
	// playSeconds is roughly how long the whole demo takes with the default
	// pause. It is printed if --for ends the demo earlier.
	playSeconds = "20"
	// defaultPods is the default of Options.Pods. With this many pods, the
	// caches are far larger than what the rest of the process allocates while
	// they are measured.
	defaultPods = 2000
)

// errFinished is the cause that ends the tasks of a part, or of the whole demo.
var errFinished = errors.New("demo: finished")

// Run plays all parts of the demo (see player), and then keeps the server
// running until ctx ends, so that the user can try kubectl on it. It returns an
// error if the setup, a part, a background task or the output fails.
//
// If ctx ends with the cause context.DeadlineExceeded, Run prints that the time
// is up.
func Run(ctx context.Context, o Options) error {
	o.Pause = cmp.Or(o.Pause, time.Second)
	o.Pods = cmp.Or(o.Pods, defaultPods)
	started := time.Now()

	server, err := harktest.New(harktest.Options{Token: rand.Text(), TrackManagedFields: true})
	if err != nil {
		return err
	}
	defer server.Close()
	if err := server.WriteKubeconfig(o.Kubeconfig); err != nil {
		return err
	}

	p := &player{
		options: o,
		started: started,
		server:  server,
		screen:  &screen{Output: o.Out, lang: o.Lang},
	}
	p.client, err = kube.New(server.Config(), kube.Options{})
	if err != nil {
		return err
	}
	defer p.client.CloseIdle()
	if err := p.createTypedClients(); err != nil {
		return err
	}

	return p.run(ctx)
}

// player plays the demo. The demo has seven parts, each of which shows one
// feature and has a file of its own. Typically a part prints its title, writes
// to the server as a user would, and waits for the effect before it goes on.
type player struct {
	options Options
	started time.Time // when Run was called

	// server is the API server of the simulated cluster, and client is the
	// connection to it that the informers use.
	server *harktest.Server
	client *kube.Client
	// core and apps make the demo's writes. They are clients of single API
	// groups, because a whole clientset would make the first build much longer.
	core coreclient.CoreV1Interface
	apps appsclient.AppsV1Interface

	// screen receives the narration and the events.
	screen *screen
	// printed lets a controller wait until the change that it reacts to is on
	// the screen.
	printed printedVersions
	// events lets a part wait until the effect of its write is on the screen.
	events eventWaiter

	// part is the number of the part that is being played, counted from 1, or 0
	// before the first. await names it in its error.
	part int
}

// createTypedClients sets p.core and p.apps, which share the connections of
// p.client.
func (p *player) createTypedClients() (err error) {
	p.core, err = coreclient.NewForConfigAndClient(p.client.Config(), p.client.HTTP())
	if err != nil {
		return err
	}
	p.apps, err = appsclient.NewForConfigAndClient(p.client.Config(), p.client.HTTP())
	return err
}

// run starts the simulated cluster, plays the parts, and waits until ctx ends.
// It returns when all background tasks have ended.
func (p *player) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	tasks := &taskGroup{cancel: cancel}

	// Deferred calls run in reverse order, so the tasks are told to end before
	// they are waited for.
	defer tasks.running.Wait()
	defer cancel(errFinished)

	tasks.start(ctx, p.simulate)
	p.screen.printLine("kubeconfig: " + p.options.Kubeconfig)
	if p.options.Dash != nil {
		p.screen.printExplanation(text.DashboardURL, "url", p.options.DashURL)
		tasks.start(ctx, p.runFailingController)
	}
	p.screen.printExplanation(text.DemoIntro, "path", console.QuotePath(p.options.Kubeconfig))

	err := p.playParts(ctx, tasks)
	switch {
	case p.screen.Err() != nil:
		// The output is broken, so nothing more can be shown.
		return p.screen.Err()
	case ctx.Err() == nil && err == nil:
		// All parts have been played. A task may still fail while the user tries
		// things out, which also ends ctx.
		p.printEpilogue()
		<-ctx.Done()
		p.printIfTimeIsUp(ctx, text.DemoTimeUp)
	case ctx.Err() != nil && tasks.firstError() == nil:
		// ctx has ended although no task has failed, so the caller has ended
		// the demo. That is no failure, even if it made the current part return
		// err.
		p.printIfTimeIsUp(ctx, text.DemoCutShort, "seconds", playSeconds)
		return nil
	}
	return errors.Join(err, tasks.firstError())
}

// printIfTimeIsUp prints a message if the demo ended because its time was up.
func (p *player) printIfTimeIsUp(ctx context.Context, m text.Message, pairs ...string) {
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		p.screen.printLine("")
		p.screen.printExplanation(m, pairs...)
	}
}

// playParts starts to print the changes of pods, and plays one part after the
// other. It stops at the first error. The titles in package text contain the
// numbers of the parts, and so depend on the order here.
func (p *player) playParts(ctx context.Context, tasks *taskGroup) error {
	if err := p.showPods(ctx, tasks); err != nil {
		return err
	}

	parts := []func(context.Context, *taskGroup) error{
		p.playPodLifecycle,
		p.playBurst,
		p.playRetry,
		p.playController,
		p.playBacklog,
		p.playLateWatch,
		p.playMemory,
	}
	for i, part := range parts {
		p.part = i + 1
		if err := part(ctx, tasks); err != nil {
			return err
		}
		p.pause(ctx)
	}
	return nil
}

// printEpilogue suggests commands to try, and says how long the demo goes on.
func (p *player) printEpilogue() {
	p.screen.printLine("")
	p.screen.printExplanation(text.DemoYourTurn)
	kubectl := "kubectl --kubeconfig " + console.QuotePath(p.options.Kubeconfig)
	for _, command := range []string{
		"run hello --image=nginx:1.27", "delete pod hello", "scale deployment web --replicas=1",
	} {
		p.screen.printCommand(kubectl + " " + command)
	}

	p.screen.printExplanation(text.DemoStillWatching, "namespace", namespace)
	if p.options.Dash != nil {
		p.screen.printExplanation(text.DemoFailingKeys, "url", p.options.DashURL)
	}
	p.screen.printExplanation(text.DemoLessons)

	if p.options.For == 0 {
		p.screen.printExplanation(text.DemoGoesOn)
	} else {
		left := max(0, p.options.For-time.Since(p.started)).Round(time.Second)
		p.screen.printExplanation(text.DemoGoesOnFor,
			"left", left.String(), "limit", p.options.For.String())
	}
}

// pause waits for Options.Pause, so that people can read, or until ctx ends.
func (p *player) pause(ctx context.Context) {
	// The only error is the end of ctx, which the next step notices by itself.
	_ = sleep.For(ctx, p.options.Pause)
}

// await waits until happened is closed. It returns an error if ctx ends or
// stepTimeout passes first.
func (p *player) await(ctx context.Context, happened <-chan struct{}) error {
	select {
	case <-happened:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(stepTimeout):
		err := context.DeadlineExceeded
		message := p.options.Lang.Say(text.DemoStuck,
			"part", strconv.Itoa(p.part), "timeout", stepTimeout.String(), "reason", err.Error())
		return cmdutil.NewFailure(message, "", err)
	}
}

// printChanges starts a task that prints a line for each change of an object of
// the kind in the demo's namespace, as "hark watch" does. It returns when the
// existing objects are on the screen. The task runs until ctx ends, and reports
// each line to p.printed and p.events.
func (p *player) printChanges(
	ctx context.Context, tasks *taskGroup, kind kube.Kind, printing printer.Options,
) error {
	ready := make(chan struct{})
	printing.Color = p.options.Color
	printing.Lang = p.options.Lang
	f := follow.New(follow.Options{
		Client:     p.client,
		Printer:    printer.New(printing),
		Out:        p.screen,
		Say:        p.screen.printLine,
		Lang:       p.options.Lang,
		Ready:      func() { close(ready) },
		Dash:       p.options.Dash,
		AllowStale: true, // as in "hark watch", no reconcile reads this cache

		KubectlFlags: " --kubeconfig " + console.QuotePath(p.options.Kubeconfig),
		Printed: func(e informer.Event) {
			if object := e.Object(); object != nil {
				p.printed.advance(kind.GVR, object.Version().Number())
			}
			p.events.markPrinted(e)
		},
	})

	target := follow.Target{
		Namespace: namespace,
		Resolve:   func(context.Context) (kube.Kind, error) { return kind, nil },
	}
	tasks.start(ctx, func(ctx context.Context) error { return f.Run(ctx, []follow.Target{target}) })
	if err := p.await(ctx, ready); err != nil {
		return err
	}

	// p.printed.wait waits only for resources that advance has been called for.
	// If there are no objects yet, no event has caused such a call.
	p.printed.advance(kind.GVR, 0)
	return nil
}
