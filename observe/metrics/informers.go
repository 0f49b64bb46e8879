package metrics

import (
	"maps"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/telemetry"
)

// informerSeries produces the series of informers, their handlers and their clusters.
// Informers with the same label are added up, so the series do not multiply with the
// clusters. The zero value is ready to use, and is safe for concurrent use.
type informerSeries struct {
	// mu is held from before a scrape reads the statuses until it has added them up.
	// A counter could fall if a scrape with older statuses finished later.
	mu sync.Mutex

	// last has the informers of the last scrape.
	last map[informer.Serial]labelledCounts

	// departed holds the final counts of the informers that have left a label. An
	// entry is dropped when no informer has its label any more.
	departed map[string]counts
}

// counts holds the values of an informer's counters.
type counts struct{ events, relists uint64 }

func countsOf(i *telemetry.Informer) counts {
	return counts{events: i.Reflector.Counts.Events, relists: i.Reflector.Counts.Relists}
}

func (c counts) plus(other counts) counts {
	return counts{events: c.events + other.events, relists: c.relists + other.relists}
}

type labelledCounts struct {
	counts
	label     string
	isInFleet bool // stays set for as long as the informer runs
}

// collect calls read for the statuses of all controllers, and reports their informers.
func (s *informerSeries) collect(out sink, read func() []telemetry.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()

	statuses := read()
	hosts := telemetry.Hosts{}
	for _, status := range statuses {
		hosts.Add(status.Host)
	}

	byLabel, byHost := sums{}, sums{}
	present := map[informer.Serial]labelledCounts{}
	isCounted := map[telemetry.InformerKey]bool{}
	for _, status := range statuses {
		for _, i := range status.Informers {
			key := i.Key(status.Host, i.Name)
			if isCounted[key] {
				continue
			}
			isCounted[key] = true

			// If the label changed back while the only other cluster is being replaced, its
			// series would end, and then return without the counts of that cluster.
			isInFleet := hosts.IsFleet() || s.last[i.Serial].isInFleet
			label := informerLabel(&i, isInFleet)
			byLabel.of(label).add(&i)
			byHost.of(sanitizeLabel(status.Host)).add(&i)
			present[i.Serial] = labelledCounts{counts: countsOf(&i), label: label, isInFleet: isInFleet}
		}
	}

	s.recordDepartures(present, byLabel)
	for label, sum := range byLabel {
		collectInformers(out, label, sum, s.departed[label])
	}

	if hosts.IsFleet() {
		for host := range hosts {
			byHost.of(sanitizeLabel(host)) // a cluster may have no informer yet
		}
		for host, sum := range byHost {
			collectCluster(out, host, sum)
		}
	}
}

// recordDepartures keeps the counts of the informers that are gone since the last
// scrape, or have another label now. Prometheus would take a sum that falls for a
// restart. The caller holds mu.
func (s *informerSeries) recordDepartures(present map[informer.Serial]labelledCounts, byLabel sums) {
	if s.departed == nil {
		s.departed = map[string]counts{}
	}
	for serial, last := range s.last {
		if present[serial].label != last.label {
			s.departed[last.label] = s.departed[last.label].plus(last.counts)
		}
	}

	maps.DeleteFunc(s.departed, func(label string, _ counts) bool { return byLabel[label] == nil })
	s.last = present
}

// recordFinalCounts notes what the informers of a controller that stops have received
// since the last scrape. It ignores those that no scrape has seen, because they would
// pile up in a program that is never scraped.
func (s *informerSeries) recordFinalCounts(informers []telemetry.Informer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, i := range informers {
		if last, wasScraped := s.last[i.Serial]; wasScraped {
			// A scrape may have read the informer later than the caller.
			final := countsOf(&i)
			last.events = max(last.events, final.events)
			last.relists = max(last.relists, final.relists)
			s.last[i.Serial] = last
		}
	}
}

// informerLabel returns the value of the label "informer". In a fleet it leaves out
// namespaces and selectors, because each cluster may have its own.
func informerLabel(i *telemetry.Informer, isFleet bool) string {
	if !isFleet || i.SelectsAll() {
		return sanitizeLabel(i.Name)
	}

	details := i.Kind.GVR.GroupVersion().String()
	if content := listwatch.DescribeContent(i.Options); content != "" {
		details += ", " + content
	}
	return sanitizeLabel("selected " + i.Kind.String() + " (" + details + ")")
}

// sums holds the sums of informers by the value of a label.
type sums map[string]*informerSum

// of returns the sum for a value, which it adds if necessary.
func (s sums) of(value string) *informerSum {
	if s[value] == nil {
		s[value] = &informerSum{pending: map[string]int{}}
	}
	return s[value]
}

// informerSum describes several informers together.
type informerSum struct {
	counts
	objects        int
	stale, failing int            // numbers of informers
	failures       int            // the most that any of them has
	lastEvent      time.Time      // that of the informer that has been quiet longest
	pending        map[string]int // by the name of the handler
}

func (s *informerSum) add(i *telemetry.Informer) {
	r := &i.Reflector
	s.counts = s.plus(countsOf(i))
	s.objects += i.Objects
	if r.Stale {
		s.stale++
	}

	// Requests for an optional kind fail until its CRD is installed, which is no
	// reason for an alert.
	if r.Failures > 0 && !i.IsMissingOptional() {
		s.failing++
		s.failures = max(s.failures, r.Failures)
	}

	isQuieter := !r.LastEvent.IsZero() && r.LastEvent.Before(s.lastEvent)
	if isQuieter || s.lastEvent.IsZero() {
		s.lastEvent = r.LastEvent
	}
	for _, h := range i.Handlers {
		s.pending[sanitizeLabel(h.Name)] += h.Pending
	}
}

// collectInformers reports the informers with one label, and their handlers.
func collectInformers(out sink, label string, sum *informerSum, departed counts) {
	total := sum.plus(departed)
	out.send(objects, float64(sum.objects), label)
	out.send(events, float64(total.events), label)
	out.send(relists, float64(total.relists), label)
	out.send(watchFailures, float64(sum.failures), label)
	out.send(stale, boolToFloat(sum.stale > 0), label)
	if !sum.lastEvent.IsZero() {
		out.send(lastEvent, unixSeconds(sum.lastEvent), label)
	}
	for handler, n := range sum.pending {
		out.send(pendingEvents, float64(n), label, handler)
	}
}

// collectCluster reports the informers of one cluster in a fleet.
func collectCluster(out sink, host string, sum *informerSum) {
	out.send(clusterObjects, float64(sum.objects), host)
	out.send(clusterFailing, float64(sum.failing), host)
	out.send(clusterStale, float64(sum.stale), host)
}
