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
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/key"
)

// ListOptions are the API's options of lists and watches.
type ListOptions = internalversion.ListOptions

// List is the result of a list.
type List struct {
	Records         []*Record
	ResourceVersion string
	Continue        string
	// Remaining is the number of items that follow, or nil if it is unknown.
	Remaining *int64
}

// List returns the objects of a kind. For the options see
// https://kubernetes.io/docs/reference/using-api/api-concepts/#resource-versions.
func (s *Service) List(t Target, o ListOptions) (*List, error) {
	const watchListEnabled = true
	if errs := internalvalidation.ValidateListOptions(&o, watchListEnabled); len(errs) > 0 {
		return nil, apierrors.NewInvalid(
			schema.GroupKind{Group: metav1.GroupName, Kind: "ListOptions"}, "", errs)
	}
	sel, err := s.newObjectSelector(t, o)
	if err != nil {
		return nil, err
	}

	snapshot, start, err := s.snapshotForList(t.Kind, o)
	if err != nil {
		return nil, err
	}

	// A real server answers resourceVersion "0" from its cache, and ignores the
	// limit.
	limit := o.Limit
	if o.ResourceVersion == "0" && o.Continue == "" {
		limit = 0
	}

	list := &List{ResourceVersion: strconv.FormatUint(snapshot.Version, 10)}
	list.fillPage(snapshot, sel, start, limit)
	return list, nil
}

// snapshotForList returns the state to list and the key after which to begin.
func (s *Service) snapshotForList(
	k *kind.Kind, o ListOptions,
) (mvcc.Snapshot[*object.Version], key.Key, error) {
	var none mvcc.Snapshot[*object.Version]
	if o.Continue != "" {
		return s.snapshotForContinue(k, o)
	}
	version, err := parseResourceVersion(o.ResourceVersion)
	if err != nil {
		return none, key.Key{}, BadRequest("invalid resource version: %v", err)
	}

	// Without resourceVersionMatch, a paginated list asks for exactly its
	// version, and any other list for one that is at least as new.
	exact := o.ResourceVersionMatch == metav1.ResourceVersionMatchExact ||
		o.ResourceVersionMatch == "" && o.Limit > 0
	if exact && version > 0 {
		snapshot, err := s.store.SnapshotAt(k.StorageName(), version)
		if _, compacted := errors.AsType[*mvcc.CompactedError](err); compacted {
			return none, key.Key{}, apierrors.NewResourceExpired(
				"The resourceVersion for the provided list is too old.")
		}
		if err != nil {
			return none, key.Key{}, storeErrorToAPI(err)
		}
		return snapshot, key.Key{}, nil
	}

	snapshot := s.store.LatestSnapshot(k.StorageName())
	if version > snapshot.Version {
		return none, key.Key{}, tooLargeVersionError(version, snapshot.Version)
	}
	return snapshot, key.Key{}, nil
}

// fillPage adds up to limit matching records that follow start. A limit of 0
// means all of them.
func (l *List) fillPage(
	snapshot mvcc.Snapshot[*object.Version], sel objectSelector, start key.Key, limit int64,
) {
	for record := range snapshot.All(sel.namespace, start) {
		if !sel.matches(record) {
			continue
		}

		// The page ends only when one more match turns up, so that the last page
		// has no continue token.
		if limit > 0 && int64(len(l.Records)) == limit {
			last := l.Records[limit-1].Key
			l.Continue = encodeContinue(int64(snapshot.Version), last)
			if sel.empty() {
				remaining := int64(snapshot.CountAfter(sel.namespace, last))
				l.Remaining = &remaining
			}
			return
		}
		l.Records = append(l.Records, record)
	}
}

// continueToken is a continue token: the version of the list and the last
// returned key. Version -1 continues with the newest state.
type continueToken struct {
	APIVersion string `json:"v"`
	Version    int64  `json:"rv"`
	Start      string `json:"start"`
}

const tokenVersion = "meta.k8s.io/v1"

func encodeContinue(version int64, last key.Key) string {
	data, err := json.Marshal(continueToken{
		APIVersion: tokenVersion,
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
func decodeContinue(text string) (continueToken, key.Key, error) {
	var t continueToken
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		err = json.Unmarshal(data, &t)
	}
	if err != nil {
		return t, key.Key{}, BadRequest("invalid continue token: continue key is not valid: %v", err)
	}

	namespace, name, ok := strings.Cut(t.Start, "/")
	if t.APIVersion != tokenVersion || t.Version == 0 || !ok {
		return t, key.Key{}, BadRequest(
			"invalid continue token: continue key is not valid: incorrect encoded start "+
				"resourceVersion (version %s)",
			t.APIVersion)
	}
	return t, key.Key{Namespace: namespace, Name: name}, nil
}

// expiredContinue is the API's error for a token whose version is no longer kept.
const expiredContinue = "The provided continue parameter is too old to display a consistent list " +
	"result. You can start a new list without the continue parameter, or use " +
	"the continue token in this response to retrieve the remainder of the " +
	"results. Continuing with the provided token results in an inconsistent " +
	"list - objects that were created, modified, or deleted between the time " +
	"the first chunk was returned and now may show up in the list."

// snapshotForContinue is snapshotForList for the pages after the first.
func (s *Service) snapshotForContinue(
	k *kind.Kind, o ListOptions,
) (mvcc.Snapshot[*object.Version], key.Key, error) {
	var none mvcc.Snapshot[*object.Version]
	if o.ResourceVersion != "" && o.ResourceVersion != "0" {
		return none, key.Key{}, BadRequest(
			"specifying resource version is not allowed when using continue")
	}
	t, start, err := decodeContinue(o.Continue)
	if err != nil {
		return none, key.Key{}, err
	}

	if t.Version < 0 {
		return s.store.LatestSnapshot(k.StorageName()), start, nil
	}
	snapshot, err := s.store.SnapshotAt(k.StorageName(), uint64(t.Version))
	if err != nil {
		// Offer a token that goes on from the same key in the newest state.
		expired := apierrors.NewResourceExpired(expiredContinue)
		expired.ErrStatus.ListMeta.Continue = encodeContinue(-1, start)
		return none, key.Key{}, expired
	}
	return snapshot, start, nil
}
