package dash

import (
	"cmp"
	"container/heap"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/dashapi"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// query are the parameters of /api/keys.
type query struct {
	states                      []string
	controller, namespace, kind string
	text                        string
	sort                        string
	descending                  bool
	limit                       int
	after                       *place // the last row of the page before
}

const (
	defaultLimit = 50
	maxLimit     = 500
)

// The states of a key: see dashapi.Key.
const (
	running   = string(observe.Running)
	queued    = string(observe.Queued)
	retrying  = string(observe.Retrying)
	parked    = string(observe.Parked)
	scheduled = string(observe.Scheduled)
	skipped   = string(observe.Skipped)
	elsewhere = string(observe.Elsewhere)
	done      = "done"
	abandoned = "abandoned"
)

var (
	allStates = []string{running, queued, retrying, parked, scheduled, done, skipped, elsewhere}
	allSorts  = []string{"urgency", "age", "tries", "duration", "next", "key"}
)

func parseQuery(v url.Values) (q query, err error) {
	q = query{
		controller: v.Get("controller"), namespace: v.Get("namespace"), kind: v.Get("kind"),
		text: strings.ToLower(v.Get("q")), sort: cmp.Or(v.Get("sort"), "urgency"), limit: defaultLimit,
	}
	if states := v.Get("state"); states != "" {
		q.states = strings.Split(states, ",")
	}
	for _, state := range q.states {
		if !slices.Contains(allStates, state) {
			return q, fmt.Errorf("state must be of %s, not %q", strings.Join(allStates, ", "), state)
		}
	}
	if !slices.Contains(allSorts, q.sort) {
		return q, fmt.Errorf("sort must be one of %s, not %q", strings.Join(allSorts, ", "), q.sort)
	}
	if desc := v.Get("desc"); desc != "" {
		if q.descending, err = strconv.ParseBool(desc); err != nil {
			return q, fmt.Errorf("desc must be true or false, not %q", desc)
		}
	}
	if limit := v.Get("limit"); limit != "" {
		if q.limit, err = strconv.Atoi(limit); err != nil || q.limit < 1 || q.limit > maxLimit {
			return q, fmt.Errorf("limit must be a number from 1 to %d, not %q", maxLimit, limit)
		}
	}
	if after := v.Get("after"); after != "" {
		if q.after, err = parsePlace(after); err != nil {
			return q, errors.New("after must be the next of the page before")
		}
	}
	return q, nil
}

// place is the position of a key in a sorted list.
type place struct {
	By         float64
	Since      int64
	Controller string
	Key        watch.Key
}

func (p *place) String() string {
	encoded, _ := json.Marshal(p) // numbers and texts always encode
	return base64.RawURLEncoding.EncodeToString(encoded)
}

func parsePlace(text string) (*place, error) {
	encoded, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, err
	}
	p := new(place)
	return p, json.Unmarshal(encoded, p)
}

func (p *place) compare(other *place) int {
	return cmp.Or(cmp.Compare(p.By, other.By), cmp.Compare(p.Since, other.Since), p.Key.Compare(other.Key), cmp.Compare(p.Controller, other.Controller))
}

// urgency sorts the states that need attention to the top.
var urgency = map[string]float64{parked: 0, retrying: 1, running: 2, queued: 3}

// place returns the position of a key.
func (q *query) place(controller string, k *entry) place {
	p := place{Since: math.MaxInt64, Controller: controller, Key: k.name}
	if !k.Since.IsZero() {
		p.Since = k.Since.UnixMicro()
	}
	switch q.sort {
	case "urgency":
		p.By = 4
		if by, urgent := urgency[k.State]; urgent {
			p.By = by
		}
	case "tries":
		p.By = -float64(k.Tries)
	case "duration":
		p.By = -k.Duration
	case "next":
		if p.By = math.MaxFloat64; !k.Next.IsZero() {
			p.By = float64(k.Next.UnixMicro())
		}
	case "key":
		p.Since = 0
	}
	return p
}

// row is a key with its position.
type row struct {
	place
	recorder *recorder
	entry    entry
}

// page keeps the first rows of a sorted list: a heap with the last one on top.
type page struct {
	rows       []row
	descending bool
}

func (p *page) before(a, b *place) bool {
	if p.descending {
		a, b = b, a
	}
	return a.compare(b) < 0
}

func (p *page) Len() int           { return len(p.rows) }
func (p *page) Less(i, j int) bool { return p.before(&p.rows[j].place, &p.rows[i].place) }
func (p *page) Swap(i, j int)      { p.rows[i], p.rows[j] = p.rows[j], p.rows[i] }
func (p *page) Push(x any)         { p.rows = append(p.rows, x.(row)) }
func (p *page) Pop() any {
	last := p.rows[len(p.rows)-1]
	p.rows = p.rows[:len(p.rows)-1]
	return last
}

// search is one pass over all keys. It sorts no more than a page.
type search struct {
	query
	page
	list       dashapi.KeyList
	namespaces map[string]bool
	kinds      map[string]bool
}

// keys returns the document of /api/keys.
func (d *Dashboard) keys(q query) dashapi.KeyList {
	s := search{query: q, page: page{descending: q.descending}, namespaces: map[string]bool{}, kinds: map[string]bool{}}
	s.list = dashapi.KeyList{Time: time.Now(), Controllers: []string{}, Keys: []dashapi.Key{}}
	controllers, _ := d.all()
	for _, r := range controllers {
		s.list.Controllers = append(s.list.Controllers, r.name)
		r.each(func(k *entry) { s.addKey(r, k) })
		if s.text != "" {
			s.addDeletedKeys(r)
		}
	}
	s.list.Namespaces = slices.AppendSeq([]string{}, maps.Keys(s.namespaces)) // not null
	s.list.Kinds = slices.AppendSeq([]string{}, maps.Keys(s.kinds))
	slices.Sort(s.list.Namespaces)
	slices.Sort(s.list.Kinds)
	slices.SortFunc(s.rows, func(a, b row) int {
		if s.before(&a.place, &b.place) {
			return -1
		}
		return 1
	})
	if len(s.rows) > q.limit {
		s.rows = s.rows[:q.limit]
		s.list.Next = s.rows[q.limit-1].place.String()
	}
	for _, row := range s.rows {
		s.list.Keys = append(s.list.Keys, row.recorder.complete(row.entry))
	}
	return s.list
}

// each calls visit for all keys of a controller.
func (r *recorder) each(visit func(*entry)) {
	v := r.view()
	for i := range v.keys {
		visit(&v.keys[i])
	}
	var k entry
	for _, name := range v.objects {
		if _, known := v.places[name]; known {
			continue
		}
		k = v.idle(name)
		visit(&k)
	}
}

// idle is the state of an object whose key is not in the queue.
func (v *view) idle(name watch.Key) entry {
	k := entry{name: name, Key: dashapi.Key{Kind: v.status.ObjectKind, State: done}}
	if v.status.State == notStarted {
		k.State = queued
	}
	if last := v.ended[name]; last != nil {
		k.Since, k.Duration = last.Ended, last.Duration
	}
	return k
}

// gone is the state of a key that has only remembered runs.
func (v *view) gone(name watch.Key) entry {
	k := v.idle(name)
	if last := v.ended[name]; last.failed {
		k.State, k.Error = abandoned, last.Error
	}
	return k
}

// addKey counts a key, and adds it to the page if it matches the query.
func (s *search) addKey(r *recorder, k *entry) {
	s.list.Total++
	if !s.namespaces[k.name.Namespace] && k.name.Namespace != "" {
		s.namespaces[k.name.Namespace] = true
	}
	if !s.kinds[k.Kind] {
		s.kinds[k.Kind] = true
	}
	if s.controller != "" && s.controller != r.name || s.namespace != "" && s.namespace != k.name.Namespace ||
		s.kind != "" && s.kind != k.Kind || !s.contains(k) {
		return
	}
	count(&s.list.Counts, k.State)
	if len(s.states) > 0 && !slices.Contains(s.states, k.State) {
		return
	}
	s.list.Matched++
	place := s.place(r.name, k)
	if s.after != nil && !s.before(s.after, &place) {
		return
	}
	if len(s.rows) <= s.limit { // one row more than the page has: it shows that there is a next page
		heap.Push(&s.page, row{place, r, *k})
	} else if s.before(&place, &s.rows[0].place) {
		s.rows[0] = row{place, r, *k}
		heap.Fix(&s.page, 0)
	}
}

// addDeletedKeys finds keys whose objects do not exist any more, but whose runs are remembered.
func (s *search) addDeletedKeys(r *recorder) {
	v := r.view()
	for name := range v.ended {
		k := v.gone(name)
		if _, known := v.places[name]; known || !s.contains(&k) {
			continue
		}
		if _, exists := r.controller.Object(name); !exists {
			s.addKey(r, &k)
		}
	}
}

// contains looks for the text in the name, which is in lower case, and in the last error.
func (s *search) contains(k *entry) bool {
	switch {
	case s.text == "", strings.Contains(k.name.Name, s.text), strings.Contains(k.name.Namespace, s.text):
		return true
	case strings.Contains(s.text, "/") && strings.Contains(k.name.String(), s.text):
		return true
	}
	return k.Error != "" && strings.Contains(strings.ToLower(k.Error), s.text)
}

// complete adds the ID and the cause, which only the keys on the page need.
func (r *recorder) complete(k entry) dashapi.Key {
	k.ID = r.id(k.name)
	m, due := r.recall(k.name), k.State == queued || k.State == running
	switch last := m.lastRun(); {
	case k.State == elsewhere:
	case k.cause != nil && (due || !k.cause.Tried):
		k.Cause = new(r.describe(m.changeOf(*k.cause, k.Since)))
	case !due && last != nil && len(last.changes) > 0:
		k.Cause = new(r.describe(last.changes[len(last.changes)-1]))
	}
	return k.Key
}
