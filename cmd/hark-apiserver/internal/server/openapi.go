package server

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/emicklei/go-restful/v3"
	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	extensionsclient "k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset/typed/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/controller/openapi/builder"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	genericapiserver "k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/server/mux"
	"k8s.io/apiserver/pkg/server/routes"
	"k8s.io/kube-openapi/pkg/handler"
	"k8s.io/kube-openapi/pkg/handler3"
	"k8s.io/kube-openapi/pkg/spec3"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/etcd"
	"github.com/gocampus/hark/internal/key"
)

// openAPI builds each OpenAPI document when it is first requested. kube-apiserver builds all of
// them at its start, which takes most of its time and memory.
type openAPI struct {
	routes   routes.OpenAPI
	services map[string]*restful.WebService // of the built-in kinds, by path
	etcd     *etcd.Server
	crds     extensionsclient.CustomResourceDefinitionInterface

	mu        sync.Mutex // guards the fields below; held while a document is built
	version   string     // of the definitions that the documents describe
	documents map[string]http.Handler
}

// installOpenAPI serves /openapi on the assembled server.
func installOpenAPI(s *Server, c *genericapiserver.Config) {
	clear(c.OpenAPIV3Config.Definitions) // 8 MB; the builder makes them again
	c.OpenAPIV3Config.Definitions = nil
	o := &openAPI{
		routes: routes.OpenAPI{Config: c.OpenAPIConfig, V3Config: c.OpenAPIV3Config}, services: map[string]*restful.WebService{},
		etcd: s.storage.etcd, crds: extensionsclient.NewForConfigOrDie(s.Config()).CustomResourceDefinitions(),
	}
	for server := s.generic; server != nil; server, _ = server.NextDelegate().(*genericapiserver.GenericAPIServer) {
		for _, service := range server.Handler.GoRestfulContainer.RegisteredWebServices() {
			o.services[service.RootPath()[1:]] = service
		}
	}
	s.generic.Handler.NonGoRestfulMux.Handle("/openapi/v2", o)
	s.generic.Handler.NonGoRestfulMux.Handle("/openapi/v3", o)
	s.generic.Handler.NonGoRestfulMux.HandlePrefix("/openapi/v3/", o)
}

// ServeHTTP implements http.Handler.
func (o *openAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	document, err := o.document(r.Context(), r.URL.Path)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = "" // the hash of the index is not the document's
	document.ServeHTTP(w, r)
}

// document returns the handler of a path. A change of a definition drops all documents.
func (o *openAPI) document(ctx context.Context, path string) (http.Handler, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var count, newest uint64
	for record := range o.etcd.Store.LatestSnapshot(apiextensionsv1.GroupName+"/customresourcedefinitions").All("", key.Key{}) {
		count++
		newest = max(newest, record.Version)
	}
	if version := fmt.Sprint(newest, "-", count); version != o.version {
		o.version = version
		o.documents = map[string]http.Handler{}
	}
	if document := o.documents[path]; document != nil {
		return document, nil
	}
	custom, err := o.definitionsByPath(ctx)
	if err != nil {
		return nil, err
	}
	document := mux.NewPathRecorderMux(path)
	switch group := strings.TrimPrefix(path, "/openapi/v3/"); {
	case path == "/openapi/v2":
		err = o.installV2(document, custom)
	case path == "/openapi/v3":
		o.installIndex(document, custom)
	case o.services[group] != nil:
		o.routes.InstallV3(restful.NewContainer().Add(o.services[group]), document)
	case custom[group] != nil:
		err = o.installCustomV3(document, group, custom[group])
	default:
		return http.NotFoundHandler(), nil
	}
	if err == nil {
		o.documents[path] = document
	}
	return document, err
}

// servedVersion is one version of a definition.
type servedVersion struct {
	crd  *apiextensionsv1.CustomResourceDefinition
	name string
}

// definitionsByPath returns the served versions by their path, such as apis/example.com/v1.
func (o *openAPI) definitionsByPath(ctx context.Context) (map[string][]servedVersion, error) {
	list, err := o.crds.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	custom := map[string][]servedVersion{}
	for _, crd := range list.Items {
		for _, v := range crd.Spec.Versions {
			if path := "apis/" + crd.Spec.Group + "/" + v.Name; v.Served && apihelpers.IsCRDConditionTrue(&crd, apiextensionsv1.Established) {
				custom[path] = append(custom[path], servedVersion{&crd, v.Name})
			}
		}
	}
	return custom, nil
}

func (o *openAPI) installIndex(document *mux.PathRecorderMux, custom map[string][]servedVersion) {
	index := handler3.OpenAPIV3Discovery{Paths: map[string]handler3.OpenAPIV3DiscoveryGroupVersion{}}
	for _, path := range slices.AppendSeq(slices.Collect(maps.Keys(o.services)), maps.Keys(custom)) {
		index.Paths[path] = handler3.OpenAPIV3DiscoveryGroupVersion{ServerRelativeURL: "/openapi/v3/" + path + "?hash=" + o.version}
	}
	document.HandleFunc("/openapi/v3", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(index) // fails only if the client has disconnected
	})
}

func (o *openAPI) installCustomV3(document *mux.PathRecorderMux, path string, versions []servedVersion) error {
	var parts []*spec3.OpenAPI
	for _, v := range versions {
		part, err := builder.BuildOpenAPIV3(v.crd, v.name, builder.Options{IncludeSelectableFields: true})
		if err != nil {
			return err
		}
		parts = append(parts, part)
	}
	merged, err := builder.MergeSpecsV3(parts...)
	if err == nil {
		o.routes.InstallV3(restful.NewContainer(), document).UpdateGroupVersion(path, merged)
	}
	return err
}

func (o *openAPI) installV2(document *mux.PathRecorderMux, custom map[string][]servedVersion) error {
	var parts []*spec.Swagger
	for _, v := range slices.Concat(slices.Collect(maps.Values(custom))...) {
		part, err := builder.BuildOpenAPIV2(v.crd, v.name, builder.Options{V2: true, IncludeSelectableFields: true})
		if err != nil {
			return err
		}
		part.Definitions = handler.PruneDefaults(part.Definitions)
		parts = append(parts, part)
	}
	all := restful.NewContainer()
	for _, service := range o.services {
		all.Add(service)
	}
	service, builtin := o.routes.InstallV2(all, document)
	merged, err := builder.MergeSpecs(builtin, parts...)
	if err != nil {
		return err
	}
	return service.UpdateSpec(merged)
}
