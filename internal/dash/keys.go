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
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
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

// The states of a key: see dashapi.Key.
const (
	running      = string(telemetry.Running)
	queued       = string(telemetry.Queued)
	retrying     = string(telemetry.Retrying)
	parked       = string(telemetry.Parked)
	scheduled    = string(telemetry.Scheduled)
	waiting      = string(telemetry.Waiting)
	skipped      = string(telemetry.Skipped)
	elsewhere    = string(telemetry.Elsewhere)
	unreconciled = string(telemetry.Unreconciled)
	outdated     = string(telemetry.Outdated)
	done         = "done"
	abandoned    = "abandoned"
)

// These select keys like a state: see dashapi.KeyCounts.
const (
	failing       = "failing"
	missingObject = "missing-object"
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

// keyRow is a key with its position.
type keyRow struct {
	sortPosition
	recorder *recorder
	entry    keyEntry
}

// keySearch finds one page in a single pass over all keys, without sorting more
// than about two pages at a time.
//
// With a limit of 2, suppose that the keys e, b, g, a and d arrive. The fifth
// one causes the rows to be sorted and trimmed to a, b and d. From then on d is
// the cutoff, so f is only counted, while c still becomes a candidate.
type keySearch struct {
	keyQuery
	rows       []keyRow      // candidates for the page
	cutoff     *sortPosition // later rows are not on the page; nil if unknown
	list       dashapi.KeyList
	namespaces sets.Set[string]
	kinds      sets.Set[string]
}

// listKeys returns the document of /api/keys.
func (d *Dashboard) listKeys(q keyQuery) dashapi.KeyList {
	s := keySearch{keyQuery: q, namespaces: sets.Set[string]{}, kinds: sets.Set[string]{}}
	s.list = dashapi.KeyList{Time: time.Now(), Controllers: []string{}, Keys: []dashapi.Key{}}

	controllers, _ := d.controllersAndInformers()
	for _, r := range controllers {
		s.list.Controllers = append(s.list.Controllers, r.name)
		r.forEachKey(func(k *keyEntry) { s.addKey(r, k) })
		if s.text != "" || !r.snapshot().hasObjects() {
			s.addDeletedKeys(r)
		}
	}
	s.list.Namespaces = sets.List(s.namespaces.Delete(""))
	s.list.Kinds = sets.List(s.kinds)

	s.trimRows()
	if len(s.rows) > q.limit {
		s.rows = s.rows[:q.limit]
		s.list.Next = s.rows[q.limit-1].sortPosition.String()
	}
	for _, row := range s.rows {
		s.list.Keys = append(s.list.Keys, row.recorder.keyDocument(row.entry))
	}
	return s.list
}

// forEachKey calls visit for all keys of a controller. visit must not keep its
// argument, which is reused.
func (r *recorder) forEachKey(visit func(*keyEntry)) {
	v := r.snapshot()
	for i := range v.keys {
		visit(&v.keys[i])
	}

	var k keyEntry
	for _, name := range v.objects {
		if _, known := v.places[name]; known {
			continue
		}
		k = v.idleEntry(name)
		visit(&k)
	}
}

// idleEntry is the state of an object whose key is not in the queue.
func (v *controllerSnapshot) idleEntry(name watch.Key) keyEntry {
	k := keyEntry{
		name: name,
		Key: dashapi.Key{
			Kind:          v.status.ObjectKind,
			State:         done,
			MissingObject: v.missingObjectOf(name),
		},
	}
	if v.status.State == notStarted {
		k.State = queued
	}
	if last := v.ended[name]; last != nil {
		k.Since = last.Ended
		k.Duration = last.Duration
	}
	return k
}

// historyOnlyEntry is the state of a key that has only remembered runs.
func (v *controllerSnapshot) historyOnlyEntry(name watch.Key) keyEntry {
	k := v.idleEntry(name)
	if last := v.ended[name]; last.failed {
		k.State = abandoned
		k.Error = last.errorText()
	}
	return k
}

// addKey counts a key, and adds it to the page if it matches the query.
func (s *keySearch) addKey(r *recorder, k *keyEntry) {
	s.list.Total++
	s.namespaces.Insert(k.name.Namespace)
	s.kinds.Insert(k.Kind)
	isInScope := (s.controller == "" || s.controller == r.name) &&
		(s.namespace == "" || s.namespace == k.name.Namespace) &&
		(s.kind == "" || s.kind == k.Kind)
	if !isInScope || !s.matchesText(k) {
		return
	}

	// The counts by state apply every filter except the state itself.
	countKey(&s.list.Counts, k)
	if !s.matchesState(k) {
		return
	}

	s.list.Matched++
	place := s.positionOf(r.name, k)
	if s.after != nil && s.compare(&place, s.after) <= 0 ||
		s.cutoff != nil && s.compare(&place, s.cutoff) > 0 {
		return
	}

	s.rows = append(s.rows, keyRow{place, r, *k})
	if len(s.rows) > 2*s.limit {
		s.trimRows()
	}
}

func (s *keySearch) matchesState(k *keyEntry) bool {
	if k.isRetried() && slices.Contains(s.states, failing) {
		return true
	}
	if k.MissingObject != "" && slices.Contains(s.states, missingObject) {
		return true
	}
	return len(s.states) == 0 || slices.Contains(s.states, k.State)
}

// trimRows sorts the rows. It keeps one more than the page has, which shows
// that there is a next page.
func (s *keySearch) trimRows() {
	slices.SortFunc(s.rows, func(a, b keyRow) int {
		return s.compare(&a.sortPosition, &b.sortPosition)
	})
	if len(s.rows) > s.limit {
		s.rows = s.rows[:s.limit+1]
		s.cutoff = new(s.rows[s.limit].sortPosition)
	}
}

// addDeletedKeys finds keys whose objects do not exist any more, but whose runs
// are remembered.
func (s *keySearch) addDeletedKeys(r *recorder) {
	v := r.snapshot()
	for name := range v.ended {
		k := v.historyOnlyEntry(name)
		if _, known := v.places[name]; known || !s.matchesText(&k) {
			continue
		}
		if _, exists := r.controller.Object(name); !exists {
			s.addKey(r, &k)
		}
	}
}

// matchesText looks for the text in the name, which is in lower case, and in
// the last error.
func (s *keySearch) matchesText(k *keyEntry) bool {
	switch {
	case s.text == "", strings.Contains(k.name.Name, s.text), strings.Contains(k.name.Namespace, s.text):
		return true
	case strings.Contains(s.text, "/") && strings.Contains(k.name.String(), s.text):
		return true
	}
	return k.Error != "" && strings.Contains(strings.ToLower(k.Error), s.text)
}

// keyDocument completes an entry with ID, Terminating and Cause, which only the
// keys on the page need.
func (r *recorder) keyDocument(k keyEntry) dashapi.Key {
	k.ID = r.keyID(k.name)
	object, exists := r.controller.Object(k.name)
	k.Terminating = exists && object.Deleting()

	// Show the cause of the next run or, if none is due, that of the last one.
	m, due := r.copyHistory(k.name), k.State == queued || k.State == running
	switch last := m.lastRun(); {
	case k.State == elsewhere, k.State == unreconciled, k.State == outdated:
	case k.cause != nil && (due || !k.cause.Tried):
		k.Cause = new(r.causeDocument(m.newRunCause(*k.cause, k.Since)))
	case !due && last != nil && len(last.changes) > 0:
		k.Cause = new(r.causeDocument(last.changes[len(last.changes)-1]))
	}
	return k.Key
}
