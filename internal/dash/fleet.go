package dash

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
)

// This file has what the dashboard adds for a fleet, which is the clusters of a program
// that has several.

// countClusters sets the fields that a sum of informers has only in a fleet.
func countClusters(sum *dashapi.Informer, group []*surveyedInformer) {
	all, failing := telemetry.Hosts{}, telemetry.Hosts{}
	for _, i := range group {
		all.Add(i.host)
		if isFailing(&i.doc) {
			failing.Add(i.host)
		}
	}
	sum.Clusters = len(all)
	sum.FailingClusters = len(failing)

	if isFailing(sum) {
		byCondition := func(a, b *surveyedInformer) int { return worstFirst(&a.doc, &b.doc) }
		sum.Host = slices.MinFunc(group, byCondition).host
	}
}

// failingInformers returns the informers of a cluster that fail. They get the IDs of the
// sums of the whole fleet, because the controllers refer to those.
func (s survey) failingInformers(ids map[string]string) (list []dashapi.Informer) {
	for _, i := range s.informers {
		if isFailing(&i.doc) {
			doc := i.doc
			doc.ID = ids[informerIdentity(&doc)]
			list = append(list, doc)
		}
	}
	return list
}

// clusterProblems returns one problem for each cluster whose informers fail. ids comes
// from the sums of the fleet.
func clusterProblems(fleet survey, s *dashapi.Status, ids map[string]string) (list []dashapi.Attention) {
	controllers := map[string][]dashapi.Controller{}
	for _, c := range s.Controllers {
		controllers[c.Host] = append(controllers[c.Host], c)
	}

	clusters := fleet.byHost()
	for _, host := range slices.Sorted(maps.Keys(clusters)) {
		problems := informerProblems(clusters[host].failingInformers(ids), controllers[host], s.Time)
		if len(problems) == 0 {
			continue
		}

		// A server that is down says more than a permission that was missing before.
		slices.SortStableFunc(problems, func(a, b dashapi.Attention) int {
			return cmp.Or(b.MoreInformers-a.MoreInformers, mostSevereFirst(a, b))
		})
		line := problems[0]
		line.Host = host
		for _, other := range problems[1:] {
			mergeInformerProblem(&line, other)
		}
		list = append(list, line)
	}
	return list
}

// maxFoundClusters limits a dashapi.ClusterList.
const maxFoundClusters = 10

// findClusters returns the clusters whose hosts contain a text, in any case.
func (d *Dashboard) findClusters(text string) dashapi.ClusterList {
	now := time.Now()
	fleet := d.surveyInformers(now)
	clusters := fleet.byHost()
	text = strings.ToLower(strings.TrimSpace(text))

	var exact, failing, others []dashapi.Cluster
	for _, host := range slices.Sorted(maps.Keys(fleet.hosts)) {
		lower := strings.ToLower(host)
		if !strings.Contains(lower, text) {
			continue
		}

		// One host may be a part of a hundred others, as "c-1" is of "c-100".
		switch doc, fails := clusterDocument(host, clusters[host]); {
		case lower == text:
			exact = append(exact, doc)
		case fails:
			failing = append(failing, doc)
		default:
			others = append(others, doc)
		}
	}

	found := slices.Concat(exact, failing, others)
	first := found[:min(len(found), maxFoundClusters)]
	return dashapi.ClusterList{Time: now, Matched: len(found), Clusters: append([]dashapi.Cluster{}, first...)}
}

// clusterDocument sums up the informers of a cluster, and reports whether any fails.
func clusterDocument(host string, cluster survey) (doc dashapi.Cluster, fails bool) {
	if len(cluster.informers) == 0 {
		return dashapi.Cluster{Host: host, State: "idle"}, false
	}

	sum := cluster.informers[0].doc
	for _, i := range cluster.informers[1:] {
		addInformer(&sum, &i.doc)
	}
	return dashapi.Cluster{
		Host:      host,
		State:     sum.State,
		Since:     sum.Since,
		Informers: len(cluster.informers),
		Objects:   sum.Objects,
		Bytes:     sum.Bytes,
	}, isFailing(&sum)
}
