package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// ErrNotOwned is wrapped by the error for an object that another owner controls,
// or nobody.
var ErrNotOwned = errors.New("the object exists, and the reconciled object is not its controller")

// A Client sends the requests. It is safe for concurrent use.
type Client struct {
	kube *kube.Client
	rest *rest.RESTClient
}

// NewClient returns a Client whose writes the informers of client show at once. Like
// a clientset, it has the rate limit of client.Config.
func NewClient(client *kube.Client) (*Client, error) {
	config := dynamic.ConfigFor(client.Config())

	// The dynamic client may be set up for CBOR, which informers do not read.
	config.ContentType = wire.ContentTypeJSON
	config.AcceptContentTypes = wire.ContentTypeJSON

	restClient, err := rest.UnversionedRESTClientForConfigAndClient(config, client.HTTP())
	return &Client{kube: client, rest: restClient}, err
}

// maxAttempts limits the requests for a child that keeps changing.
const maxAttempts = 3

// Apply applies a configuration with force, and returns the result. known is the
// last known state of the child, or nil if it is absent.
//
// Each request has a precondition, because known may be out of date, and the child
// may have been released or replaced since. After a conflict, Apply asks the server
// who controls the child now.
func (c *Client) Apply(
	ctx context.Context, config *Config, manager string, owner Owner, known *wire.Object,
) (*wire.Object, error) {
	for attempt := 1; ; attempt++ {
		if known != nil && !owner.Controls(known) {
			return nil, notOwnedError(known)
		}

		applied, err := c.applyTo(ctx, config, manager, known)
		if attempt == maxAttempts || !apierrors.IsConflict(err) {
			return applied, err
		}

		known, err = c.fetchMetadata(ctx, config)
		if err != nil {
			return nil, err
		}
	}
}

func notOwnedError(object *wire.Object) error {
	if controller := object.Owner(); controller.UID != "" {
		return fmt.Errorf("%w: it belongs to the %s %s with the UID %s",
			ErrNotOwned, controller.Kind, controller.Name, controller.UID)
	}
	return fmt.Errorf("%w: delete it, or give it an owner reference", ErrNotOwned)
}

// impossibleVersion is a resourceVersion that no object has: the last revision that
// etcd can count to. The server ignores the resourceVersion if an apply creates the
// object, so this one lets it create an object, but change none.
const impossibleVersion = "9223372036854775807"

// applyTo creates an object, or changes exactly its known version. It changes none if
// known is nil.
func (c *Client) applyTo(
	ctx context.Context, config *Config, manager string, known *wire.Object,
) (*wire.Object, error) {
	body, err := json.Marshal(config.withMetadata(func(metadata map[string]any) {
		metadata["resourceVersion"] = impossibleVersion
		if known != nil {
			metadata["resourceVersion"] = known.ResourceVersion()
		}
	}))
	if err != nil {
		return nil, err
	}

	request := forObject(c.rest.Patch(types.ApplyPatchType), config.Kind, config.Key)
	return send(ctx, request.Param("fieldManager", manager).Param("force", "true").Body(body))
}

// fetchMetadata returns the server's present state of a child, or nil. It sends a
// list, because a controller has that permission, but may lack that to get.
func (c *Client) fetchMetadata(ctx context.Context, config *Config) (found *wire.Object, err error) {
	byName := listwatch.Narrow(listwatch.Options{MetadataOnly: true, DropManagedFields: true}, config.Key, "")
	_, err = listwatch.NewUnlimited(c.kube, config.Kind, byName).Fetch(ctx, func(object *wire.Object) {
		found = object.Clone()
	})
	return found, err
}

// forObject sets the path of a request to that of an object.
func forObject(request *rest.Request, kind kube.Kind, key watch.Key) *rest.Request {
	if kind.GVR.Group == "" {
		request.AbsPath("api", kind.GVR.Version)
	} else {
		request.AbsPath("apis", kind.GVR.Group, kind.GVR.Version)
	}
	return request.NamespaceIfScoped(key.Namespace, kind.Namespaced).Resource(kind.GVR.Resource).Name(key.Name)
}

// send sends a request, and returns the object in its response.
func send(ctx context.Context, request *rest.Request) (*wire.Object, error) {
	result := request.Do(ctx)

	// Unlike the error of Raw, this one has the server's Status.
	if err := result.Error(); err != nil {
		return nil, err
	}
	body, _ := result.Raw()
	return wire.NewObject(wire.JSON, body)
}
