package dash

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strings"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// This file serves POST /api/requeue. It is the only request that affects a
// controller, and so the only one that needs the token.

// maxRequeueBytes bounds the body of a request to requeue.
const maxRequeueBytes = 1 << 20

// Reasons for which a request is refused.
var (
	errReadOnly = errors.New("the dashboard is read-only: " +
		"start the program with --dash-actions, or set dash.Options.Actions")
	errBadToken = errors.New("the token is missing or wrong: " +
		"hark prints it when it starts, and Dashboard.Token returns it")
	errBadBody = errors.New(`the body must be like {"keys": ["CONTROLLER/NAMESPACE/NAME"]}`)
)

// serveRequeue handles a request to requeue keys.
func (d *Dashboard) serveRequeue(w http.ResponseWriter, r *http.Request) {
	if code, err := d.authorize(r); err != nil {
		writeError(w, code, err)
		return
	}

	var asked struct {
		Keys []string `json:"keys"`
	}
	body := http.MaxBytesReader(w, r.Body, maxRequeueBytes)
	if err := json.NewDecoder(body).Decode(&asked); err != nil || len(asked.Keys) == 0 {
		writeError(w, http.StatusBadRequest, errBadBody)
		return
	}

	result := dashapi.Requeued{}
	for _, id := range asked.Keys {
		if why := d.requeueKey(id); why != "" {
			result.Left = append(result.Left, dashapi.LeftKey{Key: id, Why: why})
			continue
		}
		result.Requeued++
	}
	writeJSON(w, http.StatusOK, result)
}

// requeueKey requeues a key. It returns "" on success, and otherwise the reason
// why the key was left alone.
func (d *Dashboard) requeueKey(id string) string {
	r, k, err := d.findKey(id)
	if err != nil {
		return "unknown"
	}

	snap := r.snapshot()
	if i, ok := snap.keyIndex[k]; ok {
		if entry := &snap.keys[i]; !canRunSooner(entry) {
			return entry.State
		}
	} else if _, exists := r.controller.Object(k); !exists {
		return "unknown"
	}

	// The controller cannot tell this call from one by the program, so mark the
	// key as requeued by hand. Do that first, because the run may end before
	// Requeue returns.
	r.updateHistory(k, func(h *keyHistory) { h.manual = true })
	if err := r.controller.Requeue(k); err != nil {
		r.updateHistory(k, func(h *keyHistory) { h.manual = false })
		if errors.Is(err, telemetry.ErrNotWorking) {
			return elsewhere
		}
		return err.Error()
	}

	// Let the next request show the effect.
	r.invalidateSnapshot()
	return ""
}

// canRunSooner reports whether a requeue may help a key. It cannot if the key is
// already running, or queued as urgent.
func canRunSooner(k *keyEntry) bool {
	if k.State == queued {
		return k.Class != workqueue.Urgent.String()
	}
	return k.State != running
}

// authorize checks a request to requeue keys. The request must have the token,
// and come from the dashboard's own page or from a program. code is the HTTP
// status that goes with an error.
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
		return http.StatusUnauthorized, errBadToken
	}
	return 0, nil
}
