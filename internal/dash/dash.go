package dash

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/discovery"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Options configure a Dashboard. The public package observe/dash documents the
// fields. It converts its own Options to this type, so the two must have the
// same fields.
type Options struct {
	Program string
	Actions bool
	Hosts   []string
}

// Dashboard shows the state of controllers and informers. As a
// telemetry.Observer, it records what the controllers do. As an http.Handler,
// it serves the web page and the JSON documents that the page displays.
//
// A Dashboard is safe for concurrent use. Attach and ShowInformer do nothing on
// a nil *Dashboard, so that a program can pass nil to turn the dashboard off.
type Dashboard struct {
	options Options
	token   string // see Token
	started time.Time

	mux     http.ServeMux
	origins http.CrossOriginProtection // checks requests to requeue
	marker  *redact.Marker             // hides the values of Secrets
	// buildSlots is a semaphore that limits how many requests for /api/keys are
	// worked on at once: see serveLimited.
	buildSlots chan struct{}

	// numControllers is len(controllers), for use without mu. It is at least 1
	// once a controller has been attached, so recorder.versionsLimit can divide
	// by it.
	numControllers atomic.Int32
	// server is the last answer that AskServer has got, or nil.
	server atomic.Pointer[serverVersion]

	// These fields say who causes the load: see load.go. Each has its own lock.
	workerTime recentSums   // the seconds spent in reconciles, by namespace
	writers    writerCounts // the changes of objects, by field manager
	load       loadCache    // the result that was last computed from them

	mu sync.Mutex // guards the fields below
	// controllers has a recorder for each controller, in the order in which they
	// were attached.
	controllers []*recorder
	// stopped is set if controllers has a single entry, whose controller has
	// stopped. removeController sets it, and addController clears it.
	stopped bool
	// informers holds the informers that are shown without a controller.
	informers []*informerSet
}

// New returns a dashboard that shows nothing yet.
func New(o Options) *Dashboard {
	if o.Program == "" {
		o.Program = strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	}

	d := &Dashboard{
		options:    o,
		token:      rand.Text(),
		marker:     redact.NewMarker(),
		started:    time.Now(),
		buildSlots: make(chan struct{}, maxBuilding),
	}
	d.addRoutes()
	return d
}

// serverVersion is the version of a cluster's API server.
type serverVersion struct{ host, version string }

// versionOf returns the version of the program's only cluster, or "" if that is not known.
func (d *Dashboard) versionOf(hosts telemetry.Hosts) string {
	server := d.server.Load()
	if server == nil || hosts.IsFleet() {
		return ""
	}
	if hasLeft := len(hosts) > 0 && !hosts[server.host]; hasLeft {
		return ""
	}
	return server.version
}

// AskServer asks the API server for its version, which the page shows. It
// blocks until the request has ended. The hooks from Attach call it, so a
// program needs to call it only if it attaches nothing.
//
// The version is merely informative, so errors are ignored. The page then shows
// no version.
func (d *Dashboard) AskServer(ctx context.Context, client *kube.Client) {
	api, err := discovery.NewDiscoveryClientForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return
	}

	answer, err := api.RESTClient().Get().AbsPath("/version").Do(ctx).Raw()
	var server version.Info
	if err == nil && json.Unmarshal(answer, &server) == nil {
		d.server.Store(&serverVersion{host: telemetry.HostOf(client), version: server.GitVersion})
	}
}

// Token returns the token that a request to requeue keys needs. The page takes it
// from its own address: "http://HOST/#token=TOKEN".
func (d *Dashboard) Token() string { return d.token }

// Attach implements telemetry.Observer. It returns the hooks through which the
// dashboard learns what c does. If another controller has the same name, c is
// shown as NAME-2, NAME-3 and so on.
//
// A controller is removed from the dashboard when it has stopped, and its last
// reconcile has ended. The exception is the last remaining controller, which is
// shown as stopped until another one is attached.
func (d *Dashboard) Attach(c telemetry.Controller) telemetry.Hooks {
	if d == nil {
		return telemetry.Hooks{}
	}

	status := c.Status()
	// c has no queue, so there are no reconciles to record.
	if status.InformersOnly {
		return d.withServerVersion(telemetry.Hooks{
			Changed: d.writers.count,
			Run:     func(ctx context.Context) { d.showInformers(ctx, c.Status) },
		})
	}

	r := d.addController(status.Name, c)
	return d.withServerVersion(telemetry.Hooks{
		Connected: func(client *kube.Client) { r.client.CompareAndSwap(nil, client) },
		Started:   r.runStarted,
		Ended:     r.runEnded,
		Filtered:  r.recordFiltered,
		Changed: func(cause telemetry.Cause) {
			d.writers.count(cause)
			r.forgetSelectedChild(cause)
		},
		Run: func(ctx context.Context) {
			// takeSamples returns when ctx ends, so the steps after it clean up.
			r.takeSamples(ctx)
			r.unsubscribeFromWrites()
			r.removeIfFinished()
		},
	})
}

// withServerVersion returns hooks that call those of inner, and also call
// AskServer with the first client that connects. The request is made in the Run
// hook, because Connected has no context and should not wait for the server.
// inner.Run must not be nil.
func (d *Dashboard) withServerVersion(inner telemetry.Hooks) telemetry.Hooks {
	hooks := inner
	clients := make(chan *kube.Client, 1)

	hooks.Connected = func(client *kube.Client) {
		if inner.Connected != nil {
			inner.Connected(client)
		}
		select {
		case clients <- client:
		default: // One client is enough, and the hook must not block.
		}
	}

	hooks.Run = func(ctx context.Context) {
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { inner.Run(ctx) })

		select {
		case client := <-clients:
			d.AskServer(ctx, client)
		case <-ctx.Done():
		}
	}
	return hooks
}

// addController adds a recorder for c, under a name that no other recorder has,
// and returns it. It removes a controller that is shown as stopped.
func (d *Dashboard) addController(name string, c telemetry.Controller) *recorder {
	// Status takes the controller's locks, so call it before taking mu.
	status := c.Status()

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopped {
		d.controllers = nil
		d.stopped = false
	}

	taken := func(name string) bool {
		return slices.ContainsFunc(d.controllers, func(r *recorder) bool { return r.name == name })
	}
	unique := name
	for n := 2; taken(unique); n++ {
		unique = name + "-" + strconv.Itoa(n)
	}

	r := &recorder{
		board:           d,
		name:            unique,
		controller:      c,
		attached:        time.Now(),
		keys:            map[watch.Key]*keyHistory{},
		successes:       successes{current: keySet{}},
		hasForeignQueue: status.ForeignQueue,
		isDryRun:        status.DryRun,
	}
	d.controllers = append(d.controllers, r)
	d.numControllers.Store(int32(len(d.controllers)))
	return r
}

// removeController removes a controller that has stopped. The last one stays,
// so that the page can say that it has stopped.
func (d *Dashboard) removeController(r *recorder) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.controllers) == 1 && d.controllers[0] == r {
		d.stopped = true
		return
	}
	d.controllers = slices.DeleteFunc(d.controllers, func(other *recorder) bool {
		return other == r
	})
	d.numControllers.Store(int32(len(d.controllers)))
}
