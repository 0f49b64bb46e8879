package dash

import (
	"cmp"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
)

// This file is the HTTP side of the Dashboard: its routes, the static page, and
// the protections against other sites and slow clients.

// pageFiles holds the HTML, scripts and styles of the web page.
//
//go:embed page
var pageFiles embed.FS

// contentSecurityPolicy lets the page load nothing but its own files and
// documents. The page displays texts from the cluster, so this limits the harm
// if one of them were ever treated as markup.
const contentSecurityPolicy = "default-src 'none'; " +
	"script-src 'self'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// writeTimeout limits the time in which one document is built and sent.
const writeTimeout = 30 * time.Second

// extendWriteDeadline gives the client writeTimeout to read the next document.
// Without a deadline, a client that never reads would block its handler forever.
func extendWriteDeadline(w http.ResponseWriter) {
	// The error is ignored, because not every writer supports deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
}

// ServeHTTP implements http.Handler. The dashboard may be served below a
// prefix, with http.StripPrefix.
func (d *Dashboard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	extendWriteDeadline(w)

	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")

	if !d.acceptsHost(r.Host) {
		err := codedErrorf("unknown-host", "the dashboard does not answer under the name %q: "+
			"use its IP address or localhost, "+
			"or add the name with --dash-host or dash.Options.Hosts", r.Host)
		writeError(w, http.StatusForbidden, err)
		return
	}

	// Restore the leading slash if StripPrefix has removed it.
	if !strings.HasPrefix(r.URL.Path, "/") {
		r = r.Clone(r.Context())
		r.URL.Path = "/" + r.URL.Path
	}
	d.mux.ServeHTTP(w, r)
}

// addRoutes registers the web page, and the API that package dashapi documents.
func (d *Dashboard) addRoutes() {
	d.mux.HandleFunc("GET /{$}", servePage)
	d.mux.HandleFunc("GET /{file}", servePage)
	d.mux.HandleFunc("GET /api/state", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, d.stateDocument())
	})
	d.mux.HandleFunc("GET /api/informers", d.serveInformers)
	d.mux.HandleFunc("GET /api/clusters", func(w http.ResponseWriter, r *http.Request) {
		writeJSON(w, http.StatusOK, d.findClusters(r.URL.Query().Get("q")))
	})
	d.mux.HandleFunc("GET /api/keys", d.serveKeys)
	d.mux.HandleFunc("GET /api/keys/{id...}", func(w http.ResponseWriter, r *http.Request) {
		d.serveLimited(w, r, func() (any, error) { return d.keyDetails(r.PathValue("id")) })
	})
	d.mux.HandleFunc("GET /api/events", d.serveEvents)
	d.mux.HandleFunc("POST /api/requeue", d.serveRequeue)
}

// serveInformers serves /api/informers.
func (d *Dashboard) serveInformers(w http.ResponseWriter, r *http.Request) {
	now := time.Now()
	informers := d.surveyInformers(now)
	if host := r.URL.Query().Get("host"); host != "" {
		informers = informers.byHost()[host]
	}

	list, _ := informers.sums()
	writeJSON(w, http.StatusOK, dashapi.InformerList{Time: now, Informers: list})
}

// serveKeys serves one page of /api/keys.
func (d *Dashboard) serveKeys(w http.ResponseWriter, r *http.Request) {
	q, err := parseQuery(r.URL.Query())
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	d.serveLimited(w, r, func() (any, error) { return d.listKeys(q), nil })
}

// maxBuilding limits the documents about keys that are built at once. Building
// one takes memory in proportion to the number of keys and the size of the
// object.
const maxBuilding = 2

// serveLimited calls build and sends the resulting document. It first waits
// until fewer than maxBuilding other requests are building theirs. An error
// from build is sent with the status 404, because the only thing that can fail
// is finding a key. If the request has the parameter fresh=true, build sees new
// snapshots of the controllers instead of cached ones.
func (d *Dashboard) serveLimited(
	w http.ResponseWriter, r *http.Request, build func() (any, error),
) {
	select {
	case d.buildSlots <- struct{}{}:
	case <-r.Context().Done():
		writeError(w, http.StatusServiceUnavailable, errors.New("the dashboard is busy: try again"))
		return
	}

	// Release the slot before sending, so that a client that does not read delays
	// no other. The deferred call also releases it if build panics.
	document, err := func() (any, error) {
		defer func() { <-d.buildSlots }()
		if r.URL.Query().Get("fresh") == "true" {
			d.invalidateSnapshots()
		}
		return build()
	}()

	if err != nil {
		writeError(w, http.StatusNotFound, err)
		return
	}
	writeJSON(w, http.StatusOK, document)
}

// invalidateSnapshots discards the cached snapshots of all controllers.
func (d *Dashboard) invalidateSnapshots() {
	controllers, _ := d.controllersAndInformers()
	for _, c := range controllers {
		c.invalidateSnapshot()
	}
}

// servePage serves a file of the web page.
func servePage(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-cache")
	http.ServeFileFS(w, r, pageFiles, "page/"+cmp.Or(r.PathValue("file"), "index.html"))
}

// writeJSON sends a document with the given HTTP status.
func writeJSON(w http.ResponseWriter, code int, document any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)

	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(document) // an error means that the client is gone
}

// codedError is an error whose code writeError sends along with the text, so that
// clients can tell the reasons apart, and the page can say them in its language.
// The documentation of package dashapi lists the codes.
type codedError struct{ code, text string }

// codedErrorf returns a codedError with a formatted text.
func codedErrorf(code, format string, args ...any) error {
	return &codedError{code: code, text: fmt.Sprintf(format, args...)}
}

func (e *codedError) Error() string { return e.text }

// writeError sends an error in the format that package dashapi documents.
func writeError(w http.ResponseWriter, code int, err error) {
	document := map[string]string{"error": err.Error()}
	if why, ok := errors.AsType[*codedError](err); ok {
		document["code"] = why.code
	}
	writeJSON(w, code, document)
}

// acceptsHost reports whether the dashboard answers requests with the given
// Host header. It accepts IP addresses, localhost and Options.Hosts.
//
// This prevents DNS rebinding, in which another site makes its own name resolve
// to the dashboard's address. The browser would then let that site's scripts
// read the dashboard. Such requests still carry the other site's name.
func (d *Dashboard) acceptsHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.Trim(host, "[]")
	cannotBeRebound := net.ParseIP(host) != nil || strings.EqualFold(host, "localhost")
	return cannotBeRebound || d.isConfiguredHost(host)
}

// isConfiguredHost reports whether Options.Hosts contains a name.
func (d *Dashboard) isConfiguredHost(name string) bool {
	return slices.ContainsFunc(d.options.Hosts, func(host string) bool {
		return strings.EqualFold(host, name)
	})
}

// serveEvents sends the document of /api/state once a second as a server-sent
// event, until the request ends or a write fails.
func (d *Dashboard) serveEvents(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would keep the events back

	// Tell the browser to reconnect after two seconds if the stream breaks.
	if _, err := fmt.Fprint(w, "retry: 2000\n\n"); err != nil {
		return
	}

	out := http.NewResponseController(w)
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		extendWriteDeadline(w)
		document, err := json.Marshal(d.stateDocument())
		if err == nil {
			_, err = fmt.Fprintf(w, "event: state\ndata: %s\n\n", document)
		}
		if err != nil || out.Flush() != nil {
			return
		}

		select {
		case <-ticker.C:
		case <-r.Context().Done():
			return
		}
	}
}
