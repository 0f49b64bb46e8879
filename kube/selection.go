package kube

import (
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/view"
)

// SourceOptions select the objects that an informer reads. The zero value
// selects all objects of the kind.
type SourceOptions struct {
	// Namespace is the namespace to read, or "" for all. It is ignored for
	// cluster-scoped kinds.
	Namespace string
	// LabelSelector and FieldSelector are in the API's text form. An empty
	// selector selects all objects.
	LabelSelector string
	FieldSelector string
	// DropManagedFields removes metadata.managedFields, often half of an object.
	// Do not set it if you use client-go's Extract functions: the next Apply would
	// erase fields.
	DropManagedFields bool
	// MaxObject limits the bytes of one object; 0 means 16 MiB.
	MaxObject int
	// AnyVersion continues with another version of the kind if the server removes
	// this one. Cached objects stay in the old version until they change. Only
	// JSON can be decoded across versions, so a kind in an alpha or beta version
	// is then read in JSON.
	AnyVersion bool
	// Optional lets the informer count as synced even if the CRD of the kind is
	// not installed, or RBAC forbids it. Its reads then return an error. It begins
	// to watch when the kind becomes available, and calls each handler's
	// OnMissedChanges whenever the kind comes or goes. See
	// https://github.com/gocampus/hark/blob/main/docs/guide/namespaces.md.
	Optional bool
	// AllowStale is for a program that must go on with a stale cache. Reads then
	// also succeed while the watch has been failing for a long time, and the first
	// list may come from the API server's cache if etcd does not answer.
	AllowStale bool
	// JSON asks for JSON instead of protobuf. informer.Select sets it for a Go
	// type without generated code. Custom resources are always in JSON.
	JSON bool
	// MetadataOnly asks for objects as metav1.PartialObjectMetadata. A server that
	// cannot do that sends whole objects.
	MetadataOnly bool

	// View is the type of a View whose fields alone are kept, or nil. Unstable:
	// informers set it from their Go type.
	View reflect.Type
	// IdentityOnly is like MetadataOnly, but keeps only the namespace, name, UID,
	// resourceVersion, labels, controlling owner, and the state of a deletion.
	// Unstable: it is for hark.Watch.OnDemand.
	IdentityOnly bool
}

// Validate returns an error if the namespace or a selector is malformed.
// informer.Select calls it.
func (o SourceOptions) Validate() error {
	if t := o.View; t != nil {
		plan, err := view.New(t)
		if err != nil {
			return err
		}
		if o.MetadataOnly && !o.IdentityOnly && !plan.MetadataOnly {
			return fmt.Errorf("the view %s needs more than MetadataOnly gives it", t)
		}
	}

	if _, err := labels.Parse(o.LabelSelector); err != nil {
		return fmt.Errorf("label selector %q: %w", o.LabelSelector, err)
	}
	if _, err := fields.ParseSelector(o.FieldSelector); err != nil {
		return fmt.Errorf("field selector %q: %w", o.FieldSelector, err)
	}

	if wrong := content.IsDNS1123Label(o.Namespace); o.Namespace != "" && len(wrong) > 0 {
		return fmt.Errorf("namespace %q: %s", o.Namespace, wrong[0])
	}
	return nil
}
