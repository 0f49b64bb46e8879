package dash

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// This file serves POST /api/requeue, with which a user has objects reconciled
// at once. It is the only request that affects a controller, and so the only
// one that needs Dashboard.Token.

// maxRequeueBytes bounds the body of a request to requeue.
const maxRequeueBytes = 1 << 20

// Reasons for which a request is refused.
var (
	errReadOnly = codedErrorf("read-only", "the dashboard is read-only: "+
		"start the program with --dash-actions, or set dash.Options.Actions")
	errBadToken = codedErrorf("bad-token", "the token is missing or wrong: "+
		"hark prints it when it starts, and Dashboard.Token returns it")
	errBadBody = errors.New(`the body must be like {"keys": ["CONTROLLER/NAMESPACE/NAME"]}`)
)

// serveRequeue handles a request to requeue keys. A key that cannot be requeued
// does not fail the request, but is listed in the response with the reason.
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

// requeueKey requeues the key with the given ID (see recorder.keyID). It
// returns "" on success. Otherwise it returns the reason why the key was left
// alone, as a value of dashapi.LeftKey.Why.
func (d *Dashboard) requeueKey(id string) (whyNot string) {
	r, k, err := d.findKey(id)
	if err != nil {
		return "unknown"
	}

	if r.isStopping() {
		return stopping
	}

	// A key in the queue needs no object, because the reconcile of a deletion may
	// be retried too. Any other key must be that of a cached object.
	snap := r.fullSnapshot()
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
	r.updateHistory(k, func(h *keyHistory) { h.requeued = time.Now() })
	if err := r.controller.Requeue(k); err != nil {
		r.updateHistory(k, func(h *keyHistory) { h.requeued = time.Time{} })
		if errors.Is(err, telemetry.ErrNotWorking) {
			// This process is not the leader for the key, or its Lease is late.
			return elsewhere
		}
		return err.Error()
	}

	// Discard the cached state of the queue, so that the next request shows the
	// key as queued.
	r.invalidateSnapshot()
	return ""
}

// canRunSooner reports whether a requeue could make a key run sooner. It could
// not if the key is already running, or is queued in the class Urgent, which is
// where a requeue would put it. Nor could it if the controller has no run for the key.
func canRunSooner(k *keyEntry) bool {
	switch k.State {
	case queued:
		return k.Class != workqueue.Urgent.String()
	case running, abandoned, skipped, filterFailed, unfinished:
		return false
	}
	return true
}

// authorize returns an error unless a request may requeue keys. Options.Actions
// must be set, and the request must have a JSON body and the token. If it comes
// from a browser, its origin must be the dashboard itself or one of
// Options.Hosts. code is the HTTP status that goes with the error.
func (d *Dashboard) authorize(r *http.Request) (code int, err error) {
	if !d.options.Actions {
		return http.StatusForbidden, errReadOnly
	}

	// A proxy may change the Host header, so an origin in Options.Hosts is
	// accepted without comparing the two.
	origin, err := url.Parse(r.Header.Get("Origin"))
	trusted := err == nil && d.isConfiguredHost(origin.Hostname())
	if !trusted && d.origins.Check(r) != nil {
		return http.StatusForbidden, codedErrorf("foreign-origin",
			"the request comes from another page: %s", r.Header.Get("Origin"))
	}

	// As a second defense against other sites, require a content type that an HTML
	// form cannot send.
	mediaType, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || mediaType != "application/json" {
		return http.StatusUnsupportedMediaType, errors.New("Content-Type must be application/json")
	}

	token, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if subtle.ConstantTimeCompare([]byte(token), []byte(d.token)) != 1 {
		return http.StatusUnauthorized, errBadToken
	}
	return 0, nil
}
