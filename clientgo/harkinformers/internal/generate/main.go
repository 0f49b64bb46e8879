// Command generate writes the table of kinds and the typed listers of package
// harkinformers into the file that it is given. It finds the stable kinds by
// following the methods of client-go's informer factory.
package main

import (
	"bytes"
	_ "embed"
	"go/format"
	"log"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"k8s.io/client-go/informers"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: generate FILE")
	}

	source, err := generate()
	if err != nil {
		log.Fatal(err)
	}
	if err := os.WriteFile(os.Args[1], source, 0o644); err != nil {
		log.Fatal(err)
	}
}

//go:embed kinds.tmpl
var kindsTemplate string

// generate returns the content of the file.
func generate() ([]byte, error) {
	t, err := template.New("kinds").Funcs(template.FuncMap{"lower": strings.ToLower}).Parse(kindsTemplate)
	if err != nil {
		return nil, err
	}

	var source bytes.Buffer
	if err := t.Execute(&source, stableGroups()); err != nil {
		return nil, err
	}
	return format.Source(source.Bytes())
}

// The names in these types are those of the accessors, as in Apps().V1().Deployments().
type (
	group struct {
		Name     string
		Package  string // of the group's informers, such as "apps"
		Versions []version
	}

	version struct {
		Name   string
		Prefix string // of the version's imports and types, such as "appsv1"
		Kinds  []kind
	}

	kind struct {
		Name         string
		Type         string // of the objects, such as "Deployment"
		IsNamespaced bool
	}
)

var stableVersion = regexp.MustCompile(`^V\d+$`)

// leftOut are the types that keep client-go's informer: see harkinformers.Wrap.
var leftOut = []string{"Secret", "ComponentStatus"}

// stableGroups returns the groups that have a stable version.
func stableGroups() (groups []group) {
	const groupPackages = "k8s.io/client-go/informers/"
	for accessor := range reflect.TypeFor[informers.SharedInformerFactory]().Methods() {
		if accessor.Type.NumIn() != 0 || accessor.Type.NumOut() != 1 {
			continue
		}
		result := accessor.Type.Out(0)
		name, isGroup := strings.CutPrefix(result.PkgPath(), groupPackages)
		if !isGroup {
			continue
		}

		g := group{Name: accessor.Name, Package: name}
		for v := range result.Methods() {
			if stableVersion.MatchString(v.Name) {
				prefix := name + strings.ToLower(v.Name)
				g.Versions = append(g.Versions, version{Name: v.Name, Prefix: prefix, Kinds: kindsOf(v.Type.Out(0))})
			}
		}
		if len(g.Versions) > 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

// kindsOf returns the kinds in the interface of a version.
func kindsOf(version reflect.Type) (kinds []kind) {
	for accessor := range version.Methods() {
		getLister, _ := accessor.Type.Out(0).MethodByName("Lister")
		lister := getLister.Type.Out(0)

		// A namespaced kind has a method such as Deployments(namespace).
		k := kind{Name: accessor.Name, Type: strings.TrimSuffix(lister.Name(), "Lister")}
		_, k.IsNamespaced = lister.MethodByName(k.Name)
		if !slices.Contains(leftOut, k.Type) {
			kinds = append(kinds, k)
		}
	}
	return kinds
}
