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
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/sleep"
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
	// Color marks event types.
	Color bool
	// Pause is the time between steps, so that people can read along. Pods take
	// about as long to start and stop. 0 means 1 s.
	Pause time.Duration
	// Pods is the number of pods with which the heaps are compared. 0 means 2,000.
	Pods int
	// For is the time after which ctx ends with context.DeadlineExceeded. The demo
	// only prints it. 0 means no limit.
	For time.Duration
	// Dash shows the demo in a browser, at DashURL. Nil means no dashboard.
	Dash    *dash.Dashboard
	DashURL string
}

const (
	// namespace is the one whose pods and Deployments appear on the screen.
	namespace = "default"
	// stepTimeout limits the time of each step.
	stepTimeout = 30 * time.Second
	// playSeconds is the approximate duration of all parts with the default pauses.
	playSeconds = "20"
	// defaultPods makes the caches far larger than anything that the idle
	// controllers of the earlier parts allocate meanwhile.
	defaultPods = 2000
)

// errFinished is the cause that ends the tasks of a part, or of the whole demo.
var errFinished = errors.New("demo: finished")

// Run plays all parts, and then keeps the server running until ctx ends. The end
// of ctx is never an error. If its cause is context.DeadlineExceeded, Run prints
// that the time is up.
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

// player plays the seven parts of the demo, one after the other. Each part has a
// file of its own. It writes to the server as a user would, and waits until the
// effect is on the screen.
type player struct {
	options Options
	started time.Time

	// The cluster and its clients. These are the clients of single groups,
	// because a whole clientset would make the first build much longer.
	server *harktest.Server
	client *kube.Client
	core   coreclient.CoreV1Interface
	apps   appsclient.AppsV1Interface

	// The output, and two ways to wait for it: controllers wait for a
	// resourceVersion to be printed, and parts for an event.
	screen  *screen
	printed printedVersions
	events  eventWaiter

	// part is the number of the part that is being played, counted from 1.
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
	defer tasks.running.Wait()
	defer cancel(errFinished)

	tasks.start(ctx, p.simulate)
	p.screen.printLine("kubeconfig: " + p.options.Kubeconfig)
	if p.options.Dash != nil {
		p.screen.printExplanation(text.DashboardURL, "url", p.options.DashURL)
		tasks.start(ctx, p.runFailingController)
	}
	p.screen.printExplanation(text.DemoIntro, "path", p.options.Kubeconfig)

	err := p.playParts(ctx, tasks)
	switch {
	case p.screen.Err() != nil:
		return p.screen.Err()
	case ctx.Err() == nil && err == nil:
		// All parts have been played.
		p.printEpilogue()
		<-ctx.Done()
		p.printIfTimeIsUp(ctx, text.DemoTimeUp)
	case ctx.Err() != nil && tasks.firstError() == nil:
		// The demo was ended from outside, which is not an error.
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

// playParts plays one part after the other.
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
	for _, command := range []string{
		"run hello --image=nginx:1.27", "delete pod hello", "scale deployment web --replicas=1",
	} {
		p.screen.printCommand("kubectl --kubeconfig " + p.options.Kubeconfig + " " + command)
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
			"time", left.String(), "limit", p.options.For.String())
	}
}

// pause lets people read.
func (p *player) pause(ctx context.Context) {
	_ = sleep.For(ctx, p.options.Pause) // the next step sees the end itself
}

// await waits until happened is closed. It returns an error after a timeout.
func (p *player) await(ctx context.Context, happened <-chan struct{}) error {
	select {
	case <-happened:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(stepTimeout):
		err := context.DeadlineExceeded
		message := p.options.Lang.Say(text.DemoStuck,
			"part", strconv.Itoa(p.part), "time", stepTimeout.String(), "reason", err.Error())
		return cmdutil.NewFailure(message, "", err)
	}
}

// printChanges prints the changes of all objects of a kind, as "hark watch" does. It
// returns when the existing objects are on the screen.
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
		AllowStale: true,
		Printed: func(e informer.Event) {
			if object := e.Object(); object != nil {
				p.printed.advance(kind.GVR, object.Version().Number())
			}
			p.events.markPrinted(e)
		},
	})

	target := follow.Target{
		Selection: follow.Selection{Namespace: namespace},
		Resolve:   func(context.Context) (kube.Kind, error) { return kind, nil },
	}
	tasks.start(ctx, func(ctx context.Context) error { return f.Run(ctx, []follow.Target{target}) })
	if err := p.await(ctx, ready); err != nil {
		return err
	}

	// From now on, reactions to changes of this kind wait until they are
	// printed.
	p.printed.advance(kind.GVR, 0)
	return nil
}
