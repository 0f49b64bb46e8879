package listwatch

import (
	"context"
	"io"
	"net/url"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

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

// Lookup asks the server for the UID of an object, whether the selectors match
// it or not. It needs only the permission to list, and does not wait for the
// rate limit. The error is a *watch.Error, or the cause of ctx.
func (s *Source) Lookup(ctx context.Context, k watch.Key) (uid string, exists bool, err error) {
	// No object can have a name or namespace that is invalid in a path.
	if len(content.IsPathSegmentName(k.Name))+len(content.IsPathSegmentName(k.Namespace)) > 0 {
		return "", false, nil
	}

	uid, exists, err = s.lookupOnce(ctx, k, s.jsonOnly.Load())
	switch {
	case s.IsKindGone(ctx, err):
		return "", false, nil
	case err != nil && statusCode(err) != 429:
		// The server may have refused the request for metadata.
		const whole = true
		return s.lookupOnce(ctx, k, whole)
	}
	return uid, exists, err
}

// lookupOnce asks for the metadata of an object, or for the whole object in JSON.
func (s *Source) lookupOnce(
	ctx context.Context, k watch.Key, whole bool,
) (uid string, exists bool, err error) {
	one := New(s.client, s.Kind(), Options{
		Namespace:    k.Namespace,
		MaxObject:    s.options.MaxObject,
		MetadataOnly: true,
	})
	one.jsonOnly.Store(whole)

	byName := fields.OneTermEqualSelector(nameField, k.Name).String()
	request := connection.Request{Verb: "look up"}
	b, err := one.openWithVersionFallback(ctx, request, url.Values{"fieldSelector": {byName}})
	if err != nil {
		return "", false, err
	}

	list := newListStream(b, one.reading)
	defer list.Close()
	for {
		object, err := list.Next()
		switch {
		case err == io.EOF:
			return uid, exists, nil
		case err != nil:
			return "", false, err
		case object.Key() == k:
			uid = strings.Clone(object.UID())
			exists = true
		}
	}
}
