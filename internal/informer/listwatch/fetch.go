package listwatch

import (
	"context"
	"io"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// IdentityOf returns the part of an object that Options.IdentityOnly
// keeps. It shares no memory with the object. The error is a *watch.Error of
// the type ErrorBadObject.
func IdentityOf(object *wire.Object) (*wire.Object, error) {
	whole, err := codec.As[metav1.PartialObjectMetadata](object)
	if err != nil {
		return nil, &watch.Error{Type: watch.ErrorBadObject, Message: err.Error(), Err: err}
	}

	var kept metav1.PartialObjectMetadata
	kept.Namespace = whole.Namespace
	kept.Name = whole.Name
	kept.UID = whole.UID
	kept.ResourceVersion = whole.ResourceVersion
	kept.Labels = whole.Labels
	if whole.DeletionTimestamp != nil {
		kept.DeletionTimestamp = whole.DeletionTimestamp
		kept.DeletionGracePeriodSeconds = whole.DeletionGracePeriodSeconds
		kept.Finalizers = whole.Finalizers
	}
	if owner := metav1.GetControllerOfNoCopy(whole); owner != nil {
		kept.OwnerReferences = []metav1.OwnerReference{*owner}
	}

	identity, err := codec.Encode(&kept)
	if err != nil {
		return nil, &watch.Error{Type: watch.ErrorBadObject, Message: err.Error(), Err: err}
	}
	return identity, nil
}

// Narrow returns options that select only a target within what o selects: the
// object of a key, or the namespace of a key without a name. labelSelector may
// be "".
func Narrow(o Options, target watch.Key, labelSelector string) Options {
	// The caller knows the kind already, so no discovery is needed.
	o.Optional = false
	if target.Namespace != "" {
		o.Namespace = target.Namespace
	}

	byName := fields.OneTermEqualSelector(nameField, target.Name).String()
	if target.Name != "" && o.FieldSelector != byName {
		o.FieldSelector = strings.TrimPrefix(o.FieldSelector+","+byName, ",")
	}

	o.LabelSelector = strings.Trim(o.LabelSelector+","+labelSelector, ",")
	return o
}

// These limit the size and the duration of each page of Fetch.
const (
	fetchPageSize    = 500
	fetchPageTimeout = time.Minute
)

// Fetch takes one consistent list, and returns its resourceVersion. It calls
// each for every object, which is valid only during the call.
//
// The error is a *watch.Error, even if only one object is unreadable, or the
// cause of ctx or of a timeout.
func (s *Source) Fetch(ctx context.Context, each func(*wire.Object)) (version string, err error) {
	page := protocol.ListOptions{Limit: fetchPageSize}
	for {
		version, page.Continue, err = s.fetchPage(ctx, page, each)
		if err != nil || page.Continue == "" {
			return version, err
		}
	}
}

// fetchPage reads one page of Fetch.
func (s *Source) fetchPage(
	ctx context.Context, o protocol.ListOptions, each func(*wire.Object),
) (version, continueToken string, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchPageTimeout)
	defer cancel()

	list, err := s.List(ctx, o)
	if err != nil {
		return "", "", err
	}
	defer list.Close()

	for {
		object, err := list.Next()
		if err == io.EOF {
			version, continueToken = list.Meta()
			return version, continueToken, nil
		}
		if err != nil {
			return "", "", err
		}
		each(object)
	}
}
