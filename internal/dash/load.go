package dash

import (
	"strings"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
)

// This file computes the part of the overview that says who causes the load:
// the busiest namespaces, and the field managers that make the most changes.

// maxLoadRows limits the namespaces and the writers that a Load names.
const maxLoadRows = 5

// loadCache holds the newest Load, because computing one visits all namespaces,
// and at times all cached objects.
type loadCache struct {
	// mu is held while a Load is computed, so that concurrent requests wait for
	// one result instead of each computing their own.
	mu       sync.Mutex
	document dashapi.Load
	expires  time.Time // zero until the first Load is computed

	// bytes holds the size of the cached objects by namespace, as it was at bytesTime,
	// until bytesExpire.
	bytes       map[string]int
	bytesTime   time.Time
	bytesExpire time.Time
}

// bytesCacheTime is for how long loadCache.bytes is reused for each cached object,
// up to maxCacheTime. That is longer than the rest of a Load is reused, because the
// sizes change slowly, and take most of the time.
const bytesCacheTime = 250 * time.Microsecond

// loadDocument returns a recent Load. A result is reused for its cacheTime.
func (d *Dashboard) loadDocument() dashapi.Load {
	d.load.mu.Lock()
	defer d.load.mu.Unlock()

	now := time.Now()
	if !now.Before(d.load.expires) {
		d.load.document = d.measureLoad(now)
		d.load.expires = now.Add(cacheTime(time.Since(now)))
	}

	// As in oldSnapshot, old figures must not pass for current.
	load := d.load.document
	if now.Sub(d.load.bytesTime) >= settleTime {
		load.BytesTime = d.load.bytesTime
	}
	return load
}

// measureLoad computes a new Load. The caller holds load.mu.
func (d *Dashboard) measureLoad(now time.Time) dashapi.Load {
	var load dashapi.Load
	load.Namespaces, load.Others = d.loadByNamespace(now).heaviest()

	changes := d.writers.changes.total(now)
	changes.keepLargest(maxLoadRows)
	for _, name := range changes.largestFirst() {
		load.Writers = append(load.Writers, dashapi.WriterLoad{
			Name:    name,
			Changes: int(changes.byName[name]),
		})
	}
	load.OtherChanges = int(changes.others)
	load.Sampled = d.writers.isSampled(now)
	return load
}

// namespaceLoads holds the load of all namespaces.
type namespaceLoads struct {
	byName map[string]*dashapi.NamespaceLoad
	// others holds the worker time whose namespaces recentSums has dropped.
	others dashapi.NamespaceLoad
}

// getOrAdd returns the entry of a namespace, for the caller to update.
func (l *namespaceLoads) getOrAdd(namespace string) *dashapi.NamespaceLoad {
	load := l.byName[namespace]
	if load == nil {
		// The name may point into the bytes of a cached object. Copy it, so that it
		// does not keep that object in memory.
		load = &dashapi.NamespaceLoad{Name: strings.Clone(namespace)}
		l.byName[load.Name] = load
	}
	return load
}

// loadByNamespace adds up the worker time, the queued keys and the cached bytes
// of each namespace.
func (d *Dashboard) loadByNamespace(now time.Time) *namespaceLoads {
	loads := &namespaceLoads{byName: map[string]*dashapi.NamespaceLoad{}}
	ended := d.workerTime.total(now)
	loads.others.WorkerTime = ended.others
	for namespace, seconds := range ended.byName {
		loads.getOrAdd(namespace).WorkerTime = seconds
	}

	// d.workerTime covers only reconciles that have ended. Add the part of each
	// running one that lies within recentWindow, and count the queued keys.
	controllers, _ := d.controllersAndInformers()
	for _, r := range controllers {
		snap := r.snapshot()
		for namespace, keys := range snap.queuedByNamespace {
			loads.getOrAdd(namespace).Waiting += keys
		}
		for _, k := range snap.runningKeys() {
			elapsed := min(now.Sub(k.Since), recentWindow)
			loads.getOrAdd(k.name.Namespace).WorkerTime += elapsed.Seconds()
		}
	}

	for namespace, bytes := range d.bytesByNamespace(now) {
		loads.getOrAdd(namespace).Bytes = bytes
	}
	return loads
}

// bytesByNamespace returns loadCache.bytes, which it renews if they have expired.
func (d *Dashboard) bytesByNamespace(now time.Time) map[string]int {
	if now.Before(d.load.bytesExpire) {
		return d.load.bytes
	}

	sizes := map[string]int{}
	objects := 0
	for _, i := range d.surveyInformers(now).informers {
		if i.status.All == nil {
			continue
		}
		for object := range i.status.All {
			sizes[object.Key().Namespace] += object.Size()
			objects++
		}
	}

	// As in getOrAdd, the names must not keep their objects in memory.
	d.load.bytes = make(map[string]int, len(sizes))
	for namespace, size := range sizes {
		d.load.bytes[strings.Clone(namespace)] = size
	}
	d.load.bytesTime = now
	d.load.bytesExpire = now.Add(min(time.Duration(objects)*bytesCacheTime, maxCacheTime))
	return d.load.bytes
}

// heaviest returns up to maxLoadRows namespaces, the heaviest first, and the
// sums of all others. A namespace is ranked by the largest of its three shares:
// of the queued keys, of the worker time, and of the cached bytes.
func (l *namespaceLoads) heaviest() (top []dashapi.NamespaceLoad, others dashapi.NamespaceLoad) {
	total := l.others
	for _, load := range l.byName {
		addLoad(&total, load)
	}

	// Keys, seconds and bytes cannot be compared with each other, but their
	// shares of the totals can.
	shares := sums{byName: make(map[string]float64, len(l.byName))}
	for name, load := range l.byName {
		shares.byName[name] = max(
			share(load.Waiting, total.Waiting),
			share(load.WorkerTime, total.WorkerTime),
			share(load.Bytes, total.Bytes))
	}

	others = l.others
	for i, name := range shares.largestFirst() {
		if i < maxLoadRows {
			top = append(top, *l.byName[name])
		} else {
			addLoad(&others, l.byName[name])
		}
	}
	return top, others
}

// addLoad adds the figures of load to sum.
func addLoad(sum, load *dashapi.NamespaceLoad) {
	sum.Waiting += load.Waiting
	sum.WorkerTime += load.WorkerTime
	sum.Bytes += load.Bytes
}

// share returns part divided by total, or 0 if total is not positive.
func share[N int | float64](part, total N) float64 {
	if total <= 0 {
		return 0
	}
	return float64(part) / float64(total)
}
