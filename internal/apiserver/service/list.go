package service

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	internalvalidation "k8s.io/apimachinery/pkg/apis/meta/internalversion/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/watch"
)

// ListOptions are the API's options of lists and watches.
type ListOptions = internalversion.ListOptions

// List is one page of a list. The service keeps no state between pages.
// Instead, the continue token names the resourceVersion of the first page, and
// the store's history supplies the objects as they were at that version.
type List struct {
	// Records holds the objects in the order of their keys.
	Records []*Record
	// ResourceVersion is the version of the store that the page shows.
	ResourceVersion string
	// Continue is the token for the next page, or "" on the last one.
	Continue string
	// Remaining is the number of objects after this page. It is nil on the last
	// page. As on a real server, it is also nil for a list with a label or field
	// selector.
	Remaining *int64
}

// storeSnapshot holds the objects of one kind at one resourceVersion.
type storeSnapshot = mvcc.Snapshot[*object.Version]

// List returns one page of the objects that the target and the selectors in o
// match. For the meaning of the resourceVersion in o, see
// https://kubernetes.io/docs/reference/using-api/api-concepts/#resource-versions.
func (s *Service) List(t Target, o ListOptions) (*List, error) {
	if err := validateListOptions(&o); err != nil {
		return nil, err
	}
	sel, err := newObjectSelector(t, o)
	if err != nil {
		return nil, err
	}

	var snapshot storeSnapshot
	var start watch.Key
	if o.Continue == "" {
		snapshot, err = s.snapshotForFirstPage(t.Kind, o)
	} else {
		snapshot, start, err = s.snapshotForContinue(t.Kind, o)
	}
	if err != nil {
		return nil, err
	}

	// A real server answers resourceVersion "0" from its cache, and ignores the
	// limit.
	limit := o.Limit
	if o.ResourceVersion == "0" && o.Continue == "" {
		limit = 0 // no limit
	}

	list := &List{ResourceVersion: strconv.FormatUint(snapshot.Version, 10)}
	list.fillPage(snapshot, sel, start, limit)

	if list.Continue != "" && sel.empty() {
		// The store can often count the objects of a first page without a scan.
		var fromStart int
		if o.Continue == "" {
			fromStart = s.store.Count(t.Kind.StorageName(), snapshot, sel.namespace)
		} else {
			fromStart = snapshot.CountAfter(sel.namespace, start)
		}
		list.Remaining = new(int64(fromStart) - limit)
	}
	return list, nil
}

// validateListOptions checks the options of a list or watch, like a server that
// supports streaming lists.
func validateListOptions(o *ListOptions) error {
	errs := internalvalidation.ValidateListOptions(o, true /* isWatchListFeatureEnabled */)
	if len(errs) > 0 {
		return InvalidOptionsError("ListOptions", errs)
	}
	return nil
}

// snapshotForFirstPage returns the state that the resourceVersion of a list
// asks for.
func (s *Service) snapshotForFirstPage(k *kind.Kind, o ListOptions) (storeSnapshot, error) {
	version, err := parseResourceVersion(o.ResourceVersion)
	if err != nil {
		return storeSnapshot{}, BadRequest("invalid resource version: %v", err)
	}

	// Without resourceVersionMatch, a paginated list asks for exactly its
	// version, and any other list for one that is at least as new.
	isExact := o.ResourceVersionMatch == metav1.ResourceVersionMatchExact
	if o.ResourceVersionMatch == "" {
		isExact = o.Limit > 0
	}
	if isExact && version > 0 {
		return s.exactSnapshot(k, version)
	}

	snapshot := s.store.LatestSnapshot(k.StorageName())
	if version > snapshot.Version {
		return storeSnapshot{}, tooLargeVersionError(version, snapshot.Version)
	}
	return snapshot, nil
}

// exactSnapshot returns the state of a kind at exactly one version.
func (s *Service) exactSnapshot(k *kind.Kind, version uint64) (storeSnapshot, error) {
	snapshot, err := s.store.SnapshotAt(k.StorageName(), version)
	if _, compacted := errors.AsType[*mvcc.CompactedError](err); compacted {
		const message = "The resourceVersion for the provided list is too old."
		return storeSnapshot{}, apierrors.NewResourceExpired(message)
	}
	if err != nil {
		return storeSnapshot{}, storeErrorToAPI(err)
	}
	return snapshot, nil
}

// fillPage adds up to limit matching records that follow the key start. A limit
// of 0 means all of them. If more records match, it also sets l.Continue.
func (l *List) fillPage(snapshot storeSnapshot, sel objectSelector, start watch.Key, limit int64) {
	candidates := snapshot.All(sel.namespace, start)
	if sel.name != "" {
		candidates = snapshot.Named(sel.name, sel.namespace, start)
	}

	for record := range candidates {
		if !sel.matches(record) {
			continue
		}

		// The page ends only when one more match turns up, so that the last page
		// has no continue token.
		if limit > 0 && int64(len(l.Records)) == limit {
			last := l.Records[limit-1].Key
			l.Continue = encodeContinue(int64(snapshot.Version), last)
			return
		}
		l.Records = append(l.Records, record)
	}
}

// continueToken says where the next page of a list begins. Clients receive it
// as JSON in base64.
type continueToken struct {
	APIVersion string `json:"v"`     // always tokenAPIVersion
	Version    int64  `json:"rv"`    // the version of the list, or newestVersion
	Start      string `json:"start"` // the last key returned, as "namespace/name"
}

const (
	// tokenAPIVersion names the format of a token.
	tokenAPIVersion = "meta.k8s.io/v1"
	// newestVersion makes a token continue with whatever state is the newest.
	// Such a token is offered to a client whose own token has expired.
	newestVersion = -1
)

// encodeContinue returns the token for the page that follows the key last.
func encodeContinue(version int64, last watch.Key) string {
	data, err := json.Marshal(continueToken{
		APIVersion: tokenAPIVersion,
		Version:    version,
		Start:      last.Namespace + "/" + last.Name,
	})
	if err != nil {
		panic("service: a continue token does not encode: " + err.Error())
	}
	return base64.RawURLEncoding.EncodeToString(data)
}

// decodeContinue parses a continue token, and also returns the key after which
// the next page begins.
func decodeContinue(text string) (continueToken, watch.Key, error) {
	var t continueToken
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		err = json.Unmarshal(data, &t)
	}
	if err != nil {
		return t, watch.Key{}, BadRequest("invalid continue token: continue key is not valid: %v", err)
	}

	namespace, name, ok := strings.Cut(t.Start, "/")
	isValid := ok && t.APIVersion == tokenAPIVersion && t.Version != 0
	if !isValid {
		return t, watch.Key{}, BadRequest("invalid continue token: continue key is not valid: "+
			"incorrect encoded start resourceVersion (version %s)", t.APIVersion)
	}
	return t, watch.Key{Namespace: namespace, Name: name}, nil
}

// expiredContinue is the API's error for a token whose version is no longer
// kept.
const expiredContinue = "The provided continue parameter is too old to display a consistent list " +
	"result. You can start a new list without the continue parameter, or use " +
	"the continue token in this response to retrieve the remainder of the " +
	"results. Continuing with the provided token results in an inconsistent " +
	"list - objects that were created, modified, or deleted between the time " +
	"the first chunk was returned and now may show up in the list."

// snapshotForContinue returns the state that a continue token refers to, and
// the key after which its page begins.
func (s *Service) snapshotForContinue(k *kind.Kind, o ListOptions) (storeSnapshot, watch.Key, error) {
	if o.ResourceVersion != "" && o.ResourceVersion != "0" {
		err := BadRequest("specifying resource version is not allowed when using continue")
		return storeSnapshot{}, watch.Key{}, err
	}
	token, start, err := decodeContinue(o.Continue)
	if err != nil {
		return storeSnapshot{}, watch.Key{}, err
	}

	// As on a real server, any negative version stands for newestVersion.
	if token.Version < 0 {
		return s.store.LatestSnapshot(k.StorageName()), start, nil
	}

	// SnapshotAt fails if the version is too old, or if the store has not reached
	// it. Both count as expired. The second case arises after
	// mvcc.Store.SimulateRestore, which can lower the store's version.
	snapshot, err := s.store.SnapshotAt(k.StorageName(), uint64(token.Version))
	if err != nil {
		// Offer a token that goes on from the same key in the newest state.
		expired := apierrors.NewResourceExpired(expiredContinue)
		expired.ErrStatus.ListMeta.Continue = encodeContinue(newestVersion, start)
		return storeSnapshot{}, watch.Key{}, expired
	}
	return snapshot, start, nil
}
