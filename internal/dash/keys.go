package dash

import (
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/kube"
)

// keySearch answers a request for /api/keys, which lists the keys (the objects
// to reconcile) of all controllers. There may be very many keys, of which the
// client wants one page. So the search visits each key once, and never holds or
// sorts more than about two pages of them.
//
// With a limit of 2, suppose that the keys e, b, g, a and d arrive. The fifth
// one causes the rows to be sorted and trimmed to a, b and d. From then on d is
// the cutoff, so f is only counted, while c still becomes a candidate.
type keySearch struct {
	keyQuery
	// withFailure holds the keys that pass the filter by failure, if the query has
	// one.
	withFailure sets.Set[controllerKey]

	// nameText is the result of withoutKind for the controller that is being searched.
	nameText string

	// rows holds the candidates for the page. They are in order only directly
	// after trimRows.
	rows []keyRow
	// cutoff is the position of the last row that trimRows has kept. A key that
	// sorts after it cannot be on the page. It is nil until there have been more
	// rows than fit on the page.
	cutoff *sortPosition

	// list is the result. addKey maintains its counts.
	list dashapi.KeyList
	// namespaces and kinds collect the values of all visited keys, even of those
	// that do not match, because the page offers them as filters.
	namespaces sets.Set[string]
	kinds      sets.Set[string]
}

// keyRow is a candidate for the page: a key, its position in the sorted list,
// and the recorder of its controller.
type keyRow struct {
	sortPosition
	recorder *recorder
	entry    keyEntry
}

// listKeys returns the document of /api/keys.
func (d *Dashboard) listKeys(q keyQuery) dashapi.KeyList {
	s := keySearch{keyQuery: q, namespaces: sets.Set[string]{}, kinds: sets.Set[string]{}}
	s.list = dashapi.KeyList{Time: time.Now(), Controllers: []string{}, Keys: []dashapi.Key{}}

	controllers, _ := d.controllersAndInformers()
	if q.failure != "" {
		s.withFailure = keysWithFailure(controllers, q.failure)
	}
	for _, r := range controllers {
		s.list.Controllers = append(s.list.Controllers, r.name)
		s.nameText = withoutKind(s.text, r.fullSnapshot().kind)
		r.forEachKey(func(k *keyEntry) { s.addKey(r, k) })

		// Deleted objects are listed only in a search for text, where the user may
		// be looking for what became of one.
		if s.text != "" {
			s.addHistoryOnlyKeys(r)
		}
	}
	s.list.Namespaces = sets.List(s.namespaces.Delete(""))
	s.list.Kinds = sets.List(s.kinds)

	// If a row is left beyond the page, there is a next page.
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

// forEachKey calls visit for each key that is in a controller's queue or cache.
// visit must not modify its argument, which may belong to a shared snapshot.
// Nor may it keep the argument, which may be reused for the next key.
func (r *recorder) forEachKey(visit func(*keyEntry)) {
	snap := r.fullSnapshot()
	for i := range snap.keys {
		visit(&snap.keys[i])
	}

	var k keyEntry
	for _, name := range snap.objects {
		if _, known := snap.keyIndex[name]; known {
			continue
		}
		k = snap.idleEntry(name)
		visit(&k)
	}
}

// addKey counts a key, and makes it a candidate if it matches the query and may
// belong on the requested page.
func (s *keySearch) addKey(r *recorder, k *keyEntry) {
	s.list.Total++
	s.namespaces.Insert(k.name.Namespace)
	s.kinds.Insert(k.Kind)

	matchesFilters := (s.controller == "" || s.controller == r.name) &&
		(s.namespace == "" || s.namespace == k.name.Namespace) &&
		(s.kind == "" || s.kind == k.Kind) &&
		(s.failure == "" || s.withFailure.Has(controllerKey{r, k.name}))
	if !matchesFilters || !s.matchesText(r, k) {
		return
	}

	// Count before filtering by state, so that the page can show how many keys
	// the user would get by choosing another state.
	countKey(&s.list.Counts, k)
	if !s.matchesState(k) {
		return
	}

	s.list.Matched++
	place := s.positionOf(r.name, k)
	isBeforePage := s.after != nil && s.compare(&place, s.after) <= 0
	if isBeforePage || s.isPastCutoff(&place) {
		return
	}

	s.rows = append(s.rows, keyRow{sortPosition: place, recorder: r, entry: *k})
	if len(s.rows) > 2*s.limit {
		s.trimRows()
	}
}

// isPastCutoff reports whether a position is known to be on a later page.
func (s *keySearch) isPastCutoff(p *sortPosition) bool {
	return s.cutoff != nil && s.compare(p, s.cutoff) > 0
}

// matchesState reports whether a key passes the filter by state. Besides real
// states, the filter may contain failing, stuck and missingObject, which apply to
// keys besides their state.
func (s *keySearch) matchesState(k *keyEntry) bool {
	if k.isRetried() && slices.Contains(s.states, failing) {
		return true
	}
	if k.Stuck && slices.Contains(s.states, stuck) {
		return true
	}
	if k.MissingObject != "" && slices.Contains(s.states, missingObject) {
		return true
	}
	return len(s.states) == 0 || slices.Contains(s.states, k.State)
}

// trimRows sorts the rows, drops those that cannot be on the page, and updates
// the cutoff. It keeps one row more than fits on the page, from which listKeys
// learns that there is a next page.
func (s *keySearch) trimRows() {
	slices.SortFunc(s.rows, func(a, b keyRow) int {
		return s.compare(&a.sortPosition, &b.sortPosition)
	})
	if len(s.rows) > s.limit {
		s.rows = s.rows[:s.limit+1]
		s.cutoff = new(s.rows[s.limit].sortPosition)
	}
}

// addHistoryOnlyKeys adds the keys that match the text of the query and have
// remembered reconciles, but are neither in the queue nor in the cache.
// forEachKey visits all other keys.
func (s *keySearch) addHistoryOnlyKeys(r *recorder) {
	snap := r.fullSnapshot()
	for name := range snap.lastRuns {
		k := snap.idleEntry(name)
		if _, known := snap.keyIndex[name]; known || !s.matchesText(r, &k) {
			continue
		}
		if _, exists := r.controller.Object(name); !exists {
			s.addKey(r, &k)
		}
	}
}

// matchesText reports whether the text of the query occurs in the namespace,
// the name, NAMESPACE/NAME or the last error of a key. These may also follow the
// name of the controller or of the kind, and a slash, as in an ID, in the log of
// "hark run" and in the output of kubectl. It ignores case, even in names, because
// some names have capitals, for example those of Roles.
func (s *keySearch) matchesText(r *recorder, k *keyEntry) bool {
	matches := func(text string) bool { return strings.Contains(strings.ToLower(text), s.text) }
	switch {
	case s.text == "":
		return true
	case matches(k.name.Name), matches(k.name.Namespace):
		return true
	case s.nameText != "" && strings.Contains(strings.ToLower(k.name.String()), s.nameText):
		return true
	case strings.Contains(s.text, "/") && (matches(r.name+"/"+k.name.String()) || matches(r.keyID(k.name))):
		return true
	}
	return matches(k.Error)
}

// withoutKind returns the NAME in a text of the form KIND/NAME, if KIND is the singular
// or the plural of kind, with or without its group. Otherwise it returns "". The text
// must be in lower case.
func withoutKind(text string, kind kube.Kind) string {
	prefix, name, _ := strings.Cut(text, "/")
	prefix = strings.TrimSuffix(prefix, "."+kind.GVK.Group)
	if strings.EqualFold(prefix, kind.GVK.Kind) || prefix == kind.GVR.Resource {
		return name
	}
	return ""
}
