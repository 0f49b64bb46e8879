package dash

import (
	"net/http"

	core "github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
)

// Options configure a Dashboard. The zero value is ready to use.
type Options struct {
	// Program is the program's name; "" means the name of the executable.
	Program string
	// Actions lets users requeue objects from the page. Such a request needs
	// Dashboard.Token.
	Actions bool
	// Hosts are further host names that the dashboard accepts, such as
	// "dash.example.com" behind a proxy. It always accepts IP addresses and
	// localhost.
	Hosts []string
}

// Dashboard shows controllers and informers. It is an observe.Observer, and an
// http.Handler for the page and its data. It is safe for concurrent use.
type Dashboard struct {
	observer
	core *core.Dashboard
}

// observer makes a Dashboard an observe.Observer: see package opaque.
type observer = opaque.Handle[telemetry.Observer]

// New returns a dashboard, which is empty until a manager gets it as an observer.
func New(o Options) *Dashboard {
	// The conversion requires both Options to have the same fields.
	d := core.New(core.Options(o))
	return &Dashboard{observer: telemetry.Public(d), core: d}
}

// ServeHTTP implements http.Handler. The dashboard may be served below a
// prefix, with http.StripPrefix.
func (d *Dashboard) ServeHTTP(w http.ResponseWriter, r *http.Request) { d.core.ServeHTTP(w, r) }

// Token returns the token that is needed to requeue objects from the page. The
// page takes it from its own address: "http://HOST/#token=TOKEN".
func (d *Dashboard) Token() string { return d.core.Token() }
