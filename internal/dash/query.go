package dash

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gocampus/hark/watch"
)

// keyQuery holds the parameters of /api/keys: which keys to list, in which order,
// and which page of them. A keySearch answers it.
type keyQuery struct {
	// An empty filter matches all keys.
	states                      []string // some of allStates
	controller, namespace, kind string
	failure                     string // the id of a failureGroup, or the code of a problem
	text                        string // in lower case

	sort       string // one of allSorts
	descending bool   // reverses the order of positionOf

	limit int           // the size of a page
	after *sortPosition // the last row of the page before; nil for the first page
}

// The default and the largest size of a page.
const (
	defaultLimit = 50
	maxLimit     = 500
)

// The valid values of the parameters "state" and "sort". Package dashapi
// documents them for clients, and positionOf implements the orders.
var (
	allStates = []string{
		running, queued, unreconciled, outdated, retrying, parked, scheduled, waiting, done,
		notReady, abandoned, skipped, elsewhere, unfinished, filterFailed, dryRun,
		failing, stuck, missingObject,
	}
	allSorts = []string{"urgency", "age", "tries", "duration", "next", "key"}
)

// parseQuery parses and validates the parameters of a request for /api/keys.
// Its errors are meant for the client.
func parseQuery(v url.Values) (q keyQuery, err error) {
	q = keyQuery{
		controller: v.Get("controller"),
		namespace:  v.Get("namespace"),
		kind:       v.Get("kind"),
		failure:    v.Get("failure"),
		text:       strings.ToLower(strings.TrimSpace(v.Get("q"))),
		sort:       cmp.Or(v.Get("sort"), "urgency"),
		limit:      defaultLimit,
	}

	if states := v.Get("state"); states != "" {
		q.states = strings.Split(states, ",")
	}
	for _, state := range q.states {
		if !slices.Contains(allStates, state) {
			return q, fmt.Errorf("state must be of %s, not %q",
				strings.Join(allStates, ", "), state)
		}
	}

	if !slices.Contains(allSorts, q.sort) {
		return q, fmt.Errorf("sort must be one of %s, not %q", strings.Join(allSorts, ", "), q.sort)
	}
	if desc := v.Get("desc"); desc != "" {
		q.descending, err = strconv.ParseBool(desc)
		if err != nil {
			return q, fmt.Errorf("desc must be true or false, not %q", desc)
		}
	}

	if limit := v.Get("limit"); limit != "" {
		q.limit, err = strconv.Atoi(limit)
		if err != nil || q.limit < 1 || q.limit > maxLimit {
			return q, fmt.Errorf("limit must be a number from 1 to %d, not %q", maxLimit, limit)
		}
	}
	if after := v.Get("after"); after != "" {
		q.after, err = parseSortPosition(after)
		if err != nil {
			return q, errors.New("after must be the next of the page before")
		}
	}
	return q, nil
}

// sortPosition is the position of a key in a sorted list. Its encoded form is
// the cursor with which a client asks for the next page. Unlike an offset, a
// position stays meaningful when other keys come and go between two requests.
// The fields are exported for encoding/json.
type sortPosition struct {
	By         float64 // the value to sort by, the lowest first: see positionOf
	Since      int64   // when the key's state began, in Unix microseconds
	Controller string
	Key        watch.Key
}

// String encodes p as a cursor.
func (p *sortPosition) String() string {
	encoded, _ := json.Marshal(p) // numbers and texts always encode
	return base64.RawURLEncoding.EncodeToString(encoded)
}

// parseSortPosition is the inverse of sortPosition.String.
func parseSortPosition(text string) (*sortPosition, error) {
	encoded, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, err
	}
	p := new(sortPosition)
	return p, json.Unmarshal(encoded, p)
}

// compare orders two positions, in the manner of cmp.Compare. The key and the
// controller break ties, so that a cursor identifies exactly one place in the
// list.
func (q *keyQuery) compare(p, other *sortPosition) int {
	if q.descending {
		p, other = other, p
	}
	return cmp.Or(
		cmp.Compare(p.By, other.By),
		cmp.Compare(p.Since, other.Since),
		p.Key.Compare(other.Key),
		cmp.Compare(p.Controller, other.Controller))
}

// positionOf returns the position of a key in the order of the query. The most
// tries and the longest duration come first, and unknown times last.
func (q *keyQuery) positionOf(controller string, k *keyEntry) sortPosition {
	p := sortPosition{Since: math.MaxInt64, Controller: controller, Key: k.name}
	if !k.Since.IsZero() {
		p.Since = k.Since.UnixMicro()
	}

	// Positions are compared by By, then by Since, and then by key. So "age"
	// needs no case, and "key" only has to make the times equal.
	switch q.sort {
	case "urgency":
		p.By = urgency(k)
	case "tries":
		p.By = -float64(k.Tries)
	case "duration":
		p.By = -k.Duration
	case "next":
		p.By = math.MaxFloat64
		if !k.Next.IsZero() {
			p.By = float64(k.Next.UnixMicro())
		}
	case "key":
		p.Since = 0
	}
	return p
}

// urgency returns a key's rank in the default order, where the keys that need
// attention come first. Those are the keys whose reconcile hangs, then the
// parked and abandoned keys, which have failed and are not retried, and then those
// that fail or wait for a cache.
func urgency(k *keyEntry) float64 {
	switch {
	case k.Stuck:
		return 0
	case k.State == parked, k.State == abandoned:
		return 1
	case k.Failing, k.State == waiting:
		return 2
	case k.State == running:
		return 3
	case k.State == queued, k.State == unfinished:
		// Order queued keys by their expected wait. The fraction grows with the
		// wait but stays below 1, so they remain ahead of the next rank.
		return 4 + k.Wait/(k.Wait+1)
	}
	return 5
}
