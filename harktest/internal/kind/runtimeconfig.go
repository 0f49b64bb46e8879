package kind

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// RuntimeConfig selects the served versions of the built-in kinds, like
// kube-apiserver's flag --runtime-config. The default is the stable versions.
type RuntimeConfig map[string]bool

// ParseRuntimeConfig reads a value of the flag, such as "api/beta=true,batch/v1=false".
func ParseRuntimeConfig(text string) (RuntimeConfig, error) {
	c := RuntimeConfig{}
	for entry := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(entry), "=")
		if name == "" {
			continue
		}
		on, err := strconv.ParseBool(cmp.Or(value, "true"))
		if err != nil || !isKnownAPI(name) {
			return nil, fmt.Errorf("%q is not understood; want api/all, api/ga, api/beta, api/alpha, GROUP/VERSION or GROUP/VERSION/RESOURCE of Kubernetes, and =true or =false", entry)
		}
		c[name] = on
	}
	return c, nil
}

func isKnownAPI(name string) bool {
	return slices.Contains([]string{"api/all", "api/ga", "api/beta", "api/alpha"}, name) || scheme.Scheme.IsVersionRegistered(parseGroupVersion(name))
}

// parseGroupVersion returns the group and version of GROUP/VERSION and GROUP/VERSION/RESOURCE.
// The core group is called "api".
func parseGroupVersion(name string) schema.GroupVersion {
	group, rest, _ := strings.Cut(name, "/")
	version, _, _ := strings.Cut(rest, "/")
	if group == "api" {
		group = ""
	}
	return schema.GroupVersion{Group: group, Version: version}
}

// serves reports whether a kind is served. The most specific entry decides.
func (c RuntimeConfig) serves(k *Kind) bool {
	stage := "ga"
	for _, early := range []string{"beta", "alpha"} {
		if strings.Contains(k.GVK.Version, early) {
			stage = early
		}
	}
	version := cmp.Or(k.GVK.Group, "api") + "/" + k.GVK.Version
	for _, name := range []string{version + "/" + k.Plural, version, "api/" + stage, "api/all"} {
		if on, found := c[name]; found {
			return on
		}
	}
	return stage == "ga"
}

// selectKinds returns the served kinds, the kinds that their objects are stored as, and
// the other versions that c names.
func (c RuntimeConfig) selectKinds(kinds []*Kind) []*Kind {
	chosen := slices.DeleteFunc(slices.Clone(kinds), func(k *Kind) bool { return !c.serves(k) })
	for _, k := range chosen {
		if k.Hub != nil && !slices.Contains(chosen, k.Hub) {
			k.Hub.Unserved = true
			chosen = append(chosen, k.Hub)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		for _, k := range kinds {
			other := k.inVersion(parseGroupVersion(name))
			if other == nil || !c.serves(other) || slices.ContainsFunc(chosen, func(k *Kind) bool { return k.GVK == other.GVK }) {
				continue
			}
			if i := slices.IndexFunc(chosen, func(k *Kind) bool { return k.Hub == nil && k.StorageName() == other.StorageName() }); i >= 0 {
				other.Hub = chosen[i]
				other.ToHub, other.FromHub = jsonConverter(other.Hub), jsonConverter(other)
			}
			chosen = append(chosen, other)
		}
	}
	return chosen
}

// inVersion returns a typed kind in another version, or nil if there is none.
func (k *Kind) inVersion(gv schema.GroupVersion) *Kind {
	t := scheme.Scheme.KnownTypes(gv)[k.GVK.Kind]
	if t == nil || k.typ == nil || gv.Group != k.GVK.Group {
		return nil
	}
	other := *k
	other.GVK.Version, other.typ = gv.Version, t
	other.Hub, other.ToHub, other.FromHub = nil, nil, nil
	return &other
}

// jsonConverter returns a function that converts objects to another version through
// JSON.
func jsonConverter(to *Kind) func(runtime.Object) (runtime.Object, error) {
	return func(obj runtime.Object) (runtime.Object, error) {
		data, err := json.Marshal(obj)
		if err != nil {
			return nil, err
		}
		out := reflect.New(to.typ).Interface().(runtime.Object)
		if err := json.Unmarshal(data, out); err != nil {
			return nil, err
		}
		out.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
		return out, nil
	}
}
