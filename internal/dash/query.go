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

// keyQuery holds the parameters of /api/keys.
type keyQuery struct {
	states                      []string
	controller, namespace, kind string
	text                        string
	sort                        string
	descending                  bool
	limit                       int
	after                       *sortPosition // the last row of the page before
}

const (
	defaultLimit = 50
	maxLimit     = 500
)

var (
	allStates = []string{
		running, queued, unreconciled, outdated, retrying, parked, scheduled, waiting, done,
		skipped, elsewhere, failing, missingObject,
	}
	allSorts = []string{"urgency", "age", "tries", "duration", "next", "key"}
)

func parseQuery(v url.Values) (q keyQuery, err error) {
	q = keyQuery{
		controller: v.Get("controller"),
		namespace:  v.Get("namespace"),
		kind:       v.Get("kind"),
		text:       strings.ToLower(v.Get("q")),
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
// the cursor with which a client asks for the next page.
type sortPosition struct {
	By         float64
	Since      int64
	Controller string
	Key        watch.Key
}

func (p *sortPosition) String() string {
	encoded, _ := json.Marshal(p) // numbers and texts always encode
	return base64.RawURLEncoding.EncodeToString(encoded)
}

func parseSortPosition(text string) (*sortPosition, error) {
	encoded, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, err
	}
	p := new(sortPosition)
	return p, json.Unmarshal(encoded, p)
}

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

// positionOf returns the position of a key.
func (q *keyQuery) positionOf(controller string, k *keyEntry) sortPosition {
	p := sortPosition{Since: math.MaxInt64, Controller: controller, Key: k.name}
	if !k.Since.IsZero() {
		p.Since = k.Since.UnixMicro()
	}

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

// urgency sorts the keys that need attention to the top, and queued keys by
// their expected wait.
func urgency(k *keyEntry) float64 {
	switch {
	case k.Stuck:
		return 0
	case k.State == parked:
		return 1
	case k.Failing, k.State == waiting:
		return 2
	case k.State == running:
		return 3
	case k.State == queued:
		return 4 + k.Wait/(k.Wait+1) // less than 5
	}
	return 5
}
