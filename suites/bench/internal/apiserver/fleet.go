package apiserver

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	discoveryv2 "k8s.io/api/apidiscovery/v2"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// One server stands for all clusters of a fleet, and tells them apart by their paths.

// ConfigOf returns the configuration for one cluster of Script.Fleet, given that of the server.
func ConfigOf(server *rest.Config, cluster int) *rest.Config {
	config := rest.CopyConfig(server)
	config.Host += fmt.Sprint("/clusters/", cluster)

	// Clients with equal TLS settings would share one transport and its connection, which
	// those of real clusters cannot. The server's certificate is valid for these names.
	config.ServerName = fmt.Sprintf("cluster-%d.example.com", cluster)
	return config
}

// fleetRoutes returns the routes for script.Fleet.
func fleetRoutes(script Script) (http.Handler, error) {
	var contents []map[string]*server // each by the path of the kind
	for _, sets := range script.Fleet.Contents {
		servers := map[string]*server{}
		for _, set := range sets {
			s, err := newServer(Script{Set: set, IsUncompressed: script.IsUncompressed, isInFleet: true})
			if err != nil {
				return nil, err
			}
			servers[pathOf(set.Kind)] = s
		}
		contents = append(contents, servers)
	}

	groups := builtInGroups()
	routes := http.NewServeMux()
	routes.Handle("/clusters/{cluster}/api", serveGroups(groups[:1]))
	routes.Handle("/clusters/{cluster}/apis", serveGroups(groups[1:]))
	routes.HandleFunc("/clusters/{cluster}/{path...}", func(w http.ResponseWriter, r *http.Request) {
		cluster, err := strconv.ParseUint(r.PathValue("cluster"), 10, 31)
		s := contents[script.Fleet.ContentOf(int(cluster))]["/"+r.PathValue("path")]
		if err != nil || s == nil {
			refuse(w, r)
			return
		}

		Cursor{}.AddTo(r.Header) // a fleet has no steps
		s.serve(w, r)
	})
	return routes, nil
}

// serveGroups answers a request for aggregated discovery.
func serveGroups(groups []discoveryv2.APIGroupDiscovery) http.HandlerFunc {
	document := must.Get(json.Marshal(discoveryv2.APIGroupDiscoveryList{Items: groups}))
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", discovery.AcceptV2)
		_, _ = w.Write(document) // the client reports a missing answer
	}
}

var stableVersion = regexp.MustCompile(`^v\d+$`)

// builtInGroups describes the stable kinds of client-go, beginning with the core group. A
// RESTMapper holds all kinds of its cluster, so with fewer it would seem too cheap.
func builtInGroups() (groups []discoveryv2.APIGroupDiscovery) {
	versions := map[string][]discoveryv2.APIVersionDiscovery{}
	for _, gv := range scheme.Scheme.PrioritizedVersionsAllGroups() {
		if resources := resourcesOf(gv); stableVersion.MatchString(gv.Version) && len(resources) > 0 {
			version := discoveryv2.APIVersionDiscovery{Version: gv.Version, Resources: resources}
			versions[gv.Group] = append(versions[gv.Group], version)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(versions)) {
		groups = append(groups, discoveryv2.APIGroupDiscovery{Name: name, Versions: versions[name]})
	}
	return groups
}

// resourcesOf describes the kinds of one version of a group.
func resourcesOf(gv schema.GroupVersion) (resources []discoveryv2.APIResourceDiscovery) {
	for kind, goType := range scheme.Scheme.KnownTypes(gv) {
		if !reflect.PointerTo(goType).Implements(reflect.TypeFor[metav1.Object]()) {
			continue
		}

		// The scheme knows no scopes. Of the kinds that a fleet caches, only Node has no namespaces.
		scope := discoveryv2.ScopeNamespace
		if gv.WithKind(kind) == input.Nodes.GVK {
			scope = discoveryv2.ScopeCluster
		}

		plural, _ := meta.UnsafeGuessKindToResource(gv.WithKind(kind))
		resources = append(resources, discoveryv2.APIResourceDiscovery{
			Resource:         plural.Resource,
			SingularResource: strings.ToLower(kind),
			ResponseKind:     &metav1.GroupVersionKind{Group: gv.Group, Version: gv.Version, Kind: kind},
			Scope:            scope,
			Verbs:            strings.Fields("create delete deletecollection get list patch update watch"),
		})
	}
	return resources
}
