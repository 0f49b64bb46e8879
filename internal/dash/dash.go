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

// Options configure a Dashboard. The fields are documented at the Options of the
// public package observe/dash, which is converted to this type.
type Options struct {
	Program string
	Actions bool
	Hosts   []string
}

// Dashboard shows controllers and informers. It is an http.Handler for the page
// and its data. It is also a telemetry.Observer. It is safe for concurrent use,
// and a nil *Dashboard records nothing.
type Dashboard struct {
	options Options
	token   string // see Token
	started time.Time

	mux     http.ServeMux
	origins http.CrossOriginProtection
	marker  *redact.Marker // hides the values of Secrets
	// turns is a semaphore that is held while a document about keys is built.
	turns chan struct{}

	// numControllers is len(controllers), for use without mu. It is at least 1
	// once a controller has been attached, so recorders can divide by it.
	numControllers atomic.Int32
	// server holds the API server's version as a string, once it is known.
	server atomic.Value

	// These say who causes the load. Each has its own lock.
	workerTime recentSums // seconds by namespace
	writers    writerCounts
	load       loadCache

	mu          sync.Mutex // guards the fields below
	controllers []*recorder
	stopped     bool // the only controller has stopped
	informers   []*informerSet
}

// New returns a dashboard that shows nothing yet.
func New(o Options) *Dashboard {
	if o.Program == "" {
		o.Program = strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	}

	d := &Dashboard{
		options: o,
		token:   rand.Text(),
		marker:  redact.NewMarker(),
		started: time.Now(),
		turns:   make(chan struct{}, maxBuilding),
	}
	d.addRoutes()
	return d
}

// AskServer asks the API server for its version, which the page shows. A
// dashboard with a controller asks by itself. If the request fails, the page
// shows no version.
func (d *Dashboard) AskServer(ctx context.Context, client *kube.Client) {
	api, err := discovery.NewDiscoveryClientForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return
	}

	answer, err := api.RESTClient().Get().AbsPath("/version").Do(ctx).Raw()
	var server version.Info
	if err == nil && json.Unmarshal(answer, &server) == nil {
		d.server.Store(server.GitVersion)
	}
}

// Token returns the token that a request to requeue keys needs. The page takes it
// from its own address: "http://HOST/#token=TOKEN".
func (d *Dashboard) Token() string { return d.token }

// Attach implements telemetry.Observer. A second controller of one name is shown
// as NAME-2. A controller is removed when it stops. The last one is shown as
// stopped until another one is attached.
func (d *Dashboard) Attach(c telemetry.Controller) telemetry.Hooks {
	if d == nil {
		return telemetry.Hooks{}
	}

	status := c.Status()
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
			r.takeSamples(ctx)
			r.unsubscribeFromWrites()
			d.removeController(r)
		},
	})
}

// withServerVersion extends hooks so that they also call AskServer, with the
// first client that connects. inner.Run must not be nil.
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

// addController returns a new recorder for c, under a name that no other one
// has. It replaces a controller that is shown as stopped.
func (d *Dashboard) addController(name string, c telemetry.Controller) *recorder {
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
		hasForeignQueue: status.ForeignQueue,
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
	if len(d.controllers) == 1 {
		d.stopped = true
		return
	}
	d.controllers = slices.DeleteFunc(d.controllers, func(other *recorder) bool {
		return other == r
	})
	d.numControllers.Store(int32(len(d.controllers)))
}
