package dash

import (
	"cmp"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

//go:embed page
var files embed.FS

// policy lets the page load nothing but its own files and documents.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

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
		writeError(w,
			http.StatusForbidden,
			fmt.Errorf("the dashboard does not answer under the name %q: use its IP address or localhost, or add the name with --dash-host or dash.Options.Hosts", r.Host))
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
			controllers, _ := d.controllersAndInformers()
			for _, c := range controllers {
				c.invalidateSnapshot()
			}
		}
		return build()
	}()

	if err != nil {
		writeError(w, http.StatusNotFound, err)
		return
	}
	writeJSON(w, http.StatusOK, document)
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
	_ = encoder.Encode(document) // the client has gone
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
	return net.ParseIP(host) != nil || strings.EqualFold(host, "localhost") || d.isConfiguredHost(host)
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

	out := http.NewResponseController(w)
	if _, err := fmt.Fprint(w, "retry: 2000\n\n"); err != nil {
		return
	}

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

// maxRequeue bounds the body of a request to requeue.
const maxRequeue = 1 << 20

// serveRequeue handles a request to requeue keys.
func (d *Dashboard) serveRequeue(w http.ResponseWriter, r *http.Request) {
	if code, err := d.authorize(r); err != nil {
		writeError(w, code, err)
		return
	}

	var asked struct {
		Keys []string `json:"keys"`
	}
	body := http.MaxBytesReader(w, r.Body, maxRequeue)
	if err := json.NewDecoder(body).Decode(&asked); err != nil || len(asked.Keys) == 0 {
		writeError(w, http.StatusBadRequest, errors.New(`the body must be like {"keys": ["CONTROLLER/NAMESPACE/NAME"]}`))
		return
	}

	done := dashapi.Requeued{}
	for _, id := range asked.Keys {
		if why := d.requeueKey(id); why != "" {
			done.Left = append(done.Left, dashapi.LeftKey{Key: id, Why: why})
			continue
		}
		done.Requeued++
	}
	writeJSON(w, http.StatusOK, done)
}

// requeueKey requeues a key. It returns "" on success, and otherwise the reason
// why the key was left alone.
func (d *Dashboard) requeueKey(id string) string {
	r, k, err := d.findKey(id)
	if err != nil {
		return "unknown"
	}

	v := r.snapshot()
	if i, ok := v.places[k]; ok {
		if entry := &v.keys[i]; !canRunSooner(entry) {
			return entry.State
		}
	} else if !r.knowsIdleKey(v, k) {
		return "unknown"
	}

	// Mark the key first, because its run may end before Requeue returns.
	r.updateHistory(k, func(m *keyHistory) { m.manual = true })
	if r.controller.Requeue(k) != nil {
		r.updateHistory(k, func(m *keyHistory) { m.manual = false })
		return elsewhere
	}

	r.invalidateSnapshot()
	return ""
}

func (r *recorder) knowsIdleKey(v *controllerSnapshot, k watch.Key) bool {
	if !v.hasObjects() {
		return v.ended[k] != nil
	}
	_, exists := r.controller.Object(k)
	return exists
}

// canRunSooner reports whether a requeue may help a key.
func canRunSooner(k *keyEntry) bool {
	if k.State == queued {
		return k.Class != workqueue.Urgent.String()
	}
	return k.State != running
}

var errReadOnly = errors.New("the dashboard is read-only: start the program with --dash-actions, or set dash.Options.Actions")

// authorize checks a request to requeue keys. The request must have the token, and
// come from the dashboard's own page or from a program.
func (d *Dashboard) authorize(r *http.Request) (code int, err error) {
	if !d.options.Actions {
		return http.StatusForbidden, errReadOnly
	}

	// A proxy may change the Host header, so an origin in Options.Hosts is
	// accepted without comparing the two.
	origin, err := url.Parse(r.Header.Get("Origin"))
	trusted := err == nil && d.isConfiguredHost(origin.Hostname())
	if !trusted && d.origins.Check(r) != nil {
		return http.StatusForbidden, fmt.Errorf("the request comes from another page: %s",
			r.Header.Get("Origin"))
	}

	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || kind != "application/json" {
		return http.StatusUnsupportedMediaType, errors.New("Content-Type must be application/json")
	}

	token, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if subtle.ConstantTimeCompare([]byte(token), []byte(d.token)) != 1 {
		return http.StatusUnauthorized, errors.New("the token is missing or wrong: hark prints it when it starts, and Dashboard.Token returns it")
	}
	return 0, nil
}
