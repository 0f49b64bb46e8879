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

//go:embed page
var files embed.FS

// policy lets the page load nothing but its own files and documents.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// extendWriteDeadline gives the client 30 seconds to read the next document. A
// client that never reads would keep its goroutine forever.
func extendWriteDeadline(w http.ResponseWriter) {
	// The error is ignored, because not every writer supports deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(30 * time.Second))
}

// ServeHTTP implements http.Handler. The dashboard may be served below a
// prefix, with http.StripPrefix.
func (d *Dashboard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	extendWriteDeadline(w)

	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")

	if !d.acceptsHost(r.Host) {
		err := fmt.Errorf("the dashboard does not answer under the name %q: "+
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

func (d *Dashboard) addRoutes() {
	d.mux.HandleFunc("GET /{$}", servePage)
	d.mux.HandleFunc("GET /{file}", servePage)
	d.mux.HandleFunc("GET /api/state", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, http.StatusOK, d.stateDocument())
	})
	d.mux.HandleFunc("GET /api/informers", d.serveInformers)
	d.mux.HandleFunc("GET /api/keys", d.serveKeys)
	d.mux.HandleFunc("GET /api/keys/{id...}", func(w http.ResponseWriter, r *http.Request) {
		d.serveLimited(w, r, func() (any, error) { return d.keyDetails(r.PathValue("id")) })
	})
	d.mux.HandleFunc("GET /api/events", d.serveEvents)
	d.mux.HandleFunc("POST /api/requeue", d.serveRequeue)
}

func (d *Dashboard) serveInformers(w http.ResponseWriter, _ *http.Request) {
	list, _ := d.informerList(time.Now())
	writeJSON(w, http.StatusOK, dashapi.InformerList{Time: time.Now(), Informers: list})
}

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

// serveLimited waits for its turn, builds a document and sends it. An error
// means 404. The turn ends before the sending, so a client that does not read
// delays no other.
func (d *Dashboard) serveLimited(
	w http.ResponseWriter, r *http.Request, build func() (any, error),
) {
	select {
	case d.turns <- struct{}{}:
	case <-r.Context().Done():
		writeError(w, http.StatusServiceUnavailable, errors.New("the dashboard is busy: try again"))
		return
	}

	document, err := func() (any, error) {
		defer func() { <-d.turns }()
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

func servePage(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-cache")
	http.ServeFileFS(w, r, files, "page/"+cmp.Or(r.PathValue("file"), "index.html"))
}

func writeJSON(w http.ResponseWriter, code int, document any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)

	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(document) // an error means that the client is gone
}

func writeError(w http.ResponseWriter, code int, err error) {
	document := map[string]string{"error": err.Error()}
	if why, ok := errors.AsType[*unknownKeyError](err); ok {
		document["code"] = why.code
	}
	writeJSON(w, code, document)
}

// acceptsHost reports whether the dashboard accepts a host name. This prevents DNS
// rebinding, where another site's name resolves to the dashboard's address.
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

// serveEvents sends the state once a second as server-sent events.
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
