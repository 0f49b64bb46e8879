package selection

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/cmd/hark/internal/connect"
)

// Target is a resource type from the command line, with the name and the
// options from its argument. ParseTargets describes the syntax.
type Target struct {
	Kind string // as the user wrote it, such as "po" or "widgets.example.com"
	Name string // "" for all objects

	// These are the options :n=, :l= and :f=. Each overrides the corresponding
	// flag unless it is empty. namespaces is everyNamespace, or sorted names
	// joined by commas; it is a string so that Targets can be compared with ==.
	namespaces, selector, fieldSelector string
}

// everyNamespace is the value of :n= for all namespaces. No namespace can have
// this name.
const everyNamespace = "ALL"

// String returns the target in the syntax of ParseTargets.
func (t Target) String() string {
	var arg strings.Builder
	arg.WriteString(t.Kind)
	parts := []struct{ prefix, value string }{
		{prefix: "/", value: t.Name},
		{prefix: ":n=", value: t.namespaces},
		{prefix: ":l=", value: t.selector},
		{prefix: ":f=", value: t.fieldSelector},
	}
	for _, part := range parts {
		if part.value != "" {
			arg.WriteString(part.prefix + part.value)
		}
	}
	return arg.String()
}

// ParseTargets parses arguments of the form TYPE[,TYPE…] [NAME…]. If any
// argument has a slash or an option, each one stands alone instead, and has the
// form TYPE[/NAME][:n=NS,…][:l=SELECTOR][:f=SELECTOR]. For example:
//
//	pods,svc web          the pod "web" and the Service "web"
//	pods/web svc:n=a,b    the pod "web", and all Services in a and b
func ParseTargets(args []string) ([]Target, error) {
	if len(args) == 0 {
		return nil, errors.New("Required resource not specified.") // the words of kubectl
	}

	standsAlone := func(arg string) bool {
		return strings.Contains(arg, "/") || optionStart.MatchString(arg)
	}
	if !slices.ContainsFunc(args, standsAlone) {
		return parseTypesAndNames(args[0], args[1:])
	}

	var out []Target
	for _, arg := range args {
		targets, err := parseStandalone(arg)
		if err != nil {
			return nil, err
		}
		out = append(out, targets...)
	}
	return uniqueTargets(out), nil
}

// parseStandalone parses an argument of the form TYPE/NAME or TYPE[,TYPE…],
// followed by options that apply to each of its targets.
func parseStandalone(arg string) ([]Target, error) {
	head, options, err := cutOptions(arg)
	if err != nil {
		return nil, fmt.Errorf("%q: %w", arg, err)
	}

	var targets []Target
	if strings.Contains(head, "/") {
		targets = make([]Target, 1)
		targets[0], err = parseSlashForm(head)
	} else {
		targets, err = parseTypesAndNames(head, nil)
	}
	if err != nil {
		return nil, err
	}

	for i := range targets {
		targets[i].namespaces = options.namespaces
		targets[i].selector = options.selector
		targets[i].fieldSelector = options.fieldSelector
	}
	return targets, nil
}

// optionStart matches the beginning of an option. It includes the equals sign,
// because names such as system:node contain colons too.
var optionStart = regexp.MustCompile(`:[a-zA-Z-]+=`)

// cutOptions splits an argument such as "pods/web:n=shop" into the text before
// the options, and a Target in which only the options are set. It returns an
// error if an option is unknown, repeated, empty or invalid.
func cutOptions(arg string) (head string, t Target, err error) {
	// parts[0] precedes the options, and parts[i+1] is the value of option i.
	parts := optionStart.Split(arg, -1)
	options := map[string]*string{":n=": &t.namespaces, ":l=": &t.selector, ":f=": &t.fieldSelector}
	for i, name := range optionStart.FindAllString(arg, -1) {
		switch value := options[name]; {
		case value == nil:
			return "", t, fmt.Errorf(
				"unknown option %s; use :n=NAMESPACES, :l=SELECTOR or :f=FIELD-SELECTOR", name)
		case *value != "" || parts[i+1] == "":
			return "", t, fmt.Errorf("give %s once, with a value", name)
		default:
			*value = parts[i+1]
		}
	}

	t.namespaces, err = normalizeNamespaces(t.namespaces)
	if err != nil {
		return "", t, err
	}
	if _, err := labels.Parse(t.selector); err != nil {
		return "", t, err
	}
	if _, err := fields.ParseSelector(t.fieldSelector); err != nil {
		return "", t, err
	}
	return parts[0], t, nil
}

// normalizeNamespaces checks the value of :n=. It sorts the names and removes
// duplicates, so that targets with the same set of namespaces are equal.
func normalizeNamespaces(list string) (string, error) {
	if list == "" || list == everyNamespace {
		return list, nil
	}

	names := strings.Split(list, ",")
	for _, name := range names {
		if len(validation.IsDNS1123Label(name)) > 0 {
			return "", fmt.Errorf("invalid namespace %q", name)
		}
	}
	return strings.Join(sets.List(sets.New(names...)), ","), nil
}

// parseTypesAndNames returns a target for each combination of a type in the
// comma-separated list and a name. Without names, there is one for each type.
func parseTypesAndNames(list string, names []string) ([]Target, error) {
	var out []Target
	for kind := range strings.SplitSeq(list, ",") {
		if kind == "" {
			return nil, fmt.Errorf(
				"arguments must consist of a resource type or several joined by a comma, got %q",
				list)
		}
		if len(names) == 0 {
			out = append(out, Target{Kind: kind})
		}
		for _, name := range names {
			switch {
			case name == "":
				return nil, errors.New("name may not be empty")
			case strings.Contains(name, ","):
				return nil, fmt.Errorf(
					"a name has no comma, names are separated by spaces: %q", name)
			}
			out = append(out, Target{Kind: kind, Name: name})
		}
	}
	return uniqueTargets(out), nil
}

// parseSlashForm reads TYPE/NAME.
func parseSlashForm(arg string) (Target, error) {
	kind, name, _ := strings.Cut(arg, "/")
	switch {
	case kind == "" || name == "" || strings.ContainsAny(name, "/,"):
		return Target{}, fmt.Errorf(
			"arguments in resource/name form must have a single resource and name, got %q", arg)
	case strings.Contains(kind, ","):
		return Target{}, fmt.Errorf(
			"arguments in resource/name form may not have more than one resource, got %q", arg)
	}
	return Target{Kind: kind, Name: name}, nil
}

// uniqueTargets keeps the first of equal targets.
func uniqueTargets(targets []Target) []Target {
	var out []Target
	for _, t := range targets {
		if !slices.Contains(out, t) {
			out = append(out, t)
		}
	}
	return out
}

// groupOf returns the group in a type's name: "example.com" for
// widgets.example.com and widgets.v1.example.com, or "".
func groupOf(kind string) string {
	_, group, _ := strings.Cut(kind, ".")
	if first, rest, hasDot := strings.Cut(group, "."); hasDot && connect.IsVersion(first) {
		return rest
	}
	return group
}

// Resource returns the parts of a type that is written as
// PLURAL[.VERSION].GROUP. ok is false for other forms.
func (t Target) Resource() (gvr schema.GroupVersionResource, ok bool) {
	parts := strings.Split(t.Kind, ".")
	gvr = schema.GroupVersionResource{Resource: parts[0], Group: groupOf(t.Kind)}
	if hasVersion(t.Kind) {
		gvr.Version = parts[1]
	}
	return gvr, gvr.Group != "" && len(validation.IsDNS1123Subdomain(t.Kind)) == 0
}

// hasVersion reports whether a type's name contains a version:
// widgets.v1.example.com.
func hasVersion(kind string) bool {
	parts := strings.SplitN(kind, ".", 3)
	return len(parts) == 3 && connect.IsVersion(parts[1])
}

// hasCustomGroup reports whether a type's name contains the group of a custom
// resource, such as widgets.example.com. The group of a CRD must contain a dot,
// but so do some built-in groups, such as networking.k8s.io.
func hasCustomGroup(kind string) bool {
	group := groupOf(kind)
	return strings.Contains(group, ".") && !scheme.Scheme.IsGroupRegistered(group)
}
