package listwatch

import (
	"context"
	"io"
	"net/http"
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

// This file contains the one-time reads of a Source, for callers that need the
// server's current answer instead of a cache's.

// These limit the size and the duration of each page of Fetch. If the field selector
// BreaksPages, the whole list is one page.
const (
	fetchPageSize    = 500
	fetchPageTimeout = time.Minute
)

// Fetch takes one consistent list, and returns its resourceVersion. It calls
// the function each with every object, which is valid only during that call.
//
// Fetch stops at the first error, even if only one object is unreadable. It may
// have passed on some objects by then. The error is a *watcherr.Error, or the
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

// Lookup asks the server whether the object of a key exists, and for its UID.
// It ignores the selectors, so it can tell an object that was deleted from one
// that no longer matches them. If the whole kind is gone, the object does not
// exist.
//
// Lookup sends a list rather than a GET, so it needs no further permission. It
// does not wait for the rate limit. The error is a *watcherr.Error, or the cause
// of ctx.
func (s *Source) Lookup(ctx context.Context, k watch.Key) (uid string, exists bool, err error) {
	// No object can have a name or namespace that is invalid in a path.
	if !isPathSegment(k.Name) || !isPathSegment(k.Namespace) {
		return "", false, nil
	}

	uid, exists, err = s.forLookup(k.Namespace).listUID(ctx, k)
	switch {
	case s.IsKindGone(ctx, err):
		// The removal of a kind deletes all its objects.
		return "", false, nil
	case err != nil && statusCode(err) != http.StatusTooManyRequests:
		// The server may have refused the request for metadata, so try whole objects,
		// unless it is overloaded.
		whole := s.forLookup(k.Namespace)
		whole.jsonOnly.Store(true)
		return whole.listUID(ctx, k)
	}
	return uid, exists, err
}

func isPathSegment(name string) bool { return len(content.IsPathSegmentName(name)) == 0 }

// forLookup returns a Source without selectors for a namespace. It asks only
// for metadata, unless s must ask for whole objects in JSON.
func (s *Source) forLookup(namespace string) *Source {
	unselected := New(s.client, s.Kind(), Options{
		Namespace:    namespace,
		MaxObject:    s.options.MaxObject,
		MetadataOnly: true,
	})
	unselected.jsonOnly.Store(s.jsonOnly.Load())
	return unselected
}

// listUID lists the object of a key by its name, and returns its UID.
func (s *Source) listUID(ctx context.Context, k watch.Key) (uid string, exists bool, err error) {
	byName := fields.OneTermEqualSelector(nameField, k.Name).String()

	// Unlike verbList, this verb does not wait for the rate limit: see
	// getResponseBody.
	request := connection.Request{Verb: verbLookup}
	b, err := s.openWithVersionFallback(ctx, request, url.Values{"fieldSelector": {byName}})
	if err != nil {
		return "", false, err
	}

	list := newListStream(b, s.readOptions)
	defer list.Close()
	for {
		object, err := list.Next()
		switch {
		case err == io.EOF:
			return uid, exists, nil
		case err != nil:
			return "", false, err
		case object.Key() == k:
			// The UID points into the reader's buffer, which the next read reuses.
			uid = strings.Clone(object.UID())
			exists = true
		}
	}
}
