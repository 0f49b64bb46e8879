package factory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// A view is a struct with only some fields of a kind, which an informer keeps
// instead of whole objects: see kube.View. This file recognizes the updates
// that a view does not show, and checks that a view fits its kind.

// KeepsView reports whether an event is an update that leaves the view
// unchanged, so that its readers cannot see it.
//
// It returns true only for a single change that the watch has delivered. An
// event from a list, or one into which the handler's queue has merged several
// changes, may skip states. The view may then have changed and changed back,
// and a reader may have seen the state in between.
func KeepsView(e informer.Event) bool {
	isOneChange := e.Cause == watch.CauseWatch && e.Merged == 0
	return isOneChange && view.Unchanged(e.Old, e.New)
}

// schemaTimeout limits the request for an OpenAPI document.
const schemaTimeout = 10 * time.Second

// CheckView compares the fields of o.View with the server's OpenAPI schema, if
// the view names no Go type to compare them with. If the schema cannot be fetched
// or lacks the kind, CheckView logs a warning and returns nil. The options must
// be valid.
func (f *Factory) CheckView(ctx context.Context, kind kube.Kind, o listwatch.Options) error {
	if o.View == nil {
		return nil
	}
	plan, err := view.New(o.View)
	if err != nil || !plan.NeedsSchema {
		return err
	}

	document, reason := f.fetchSchemas(ctx, kind)
	if reason == nil {
		isChecked, err := plan.CheckSchema(document, metav1.GroupVersionKind(kind.GVK))
		if isChecked {
			return err
		}
		reason = errors.New("the OpenAPI document lacks the kind")
	}

	// The view may well be right, so a missing schema does not stop the program.
	f.log.Warn("cannot check the fields of a view",
		"view", o.View.String(), "kind", kind.GVK.GroupKind().String(), "reason", reason,
		"hint", "a misspelled field would stay empty; compare the JSON names with the CRD")
	return nil
}

// fetchSchemas returns the OpenAPI document of the group and version of a kind.
func (f *Factory) fetchSchemas(ctx context.Context, kind kube.Kind) (*view.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, schemaTimeout)
	defer cancel()

	group := path.Join("apis", kind.GVK.Group)
	if kind.GVK.Group == "" {
		group = "api"
	}

	// kube.Client has no method for this request, so use its HTTP connection.
	c := opaque.Unwrap(f.client)
	address := c.Base.JoinPath("openapi/v3", group, kind.GVK.Version).String()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json")

	response, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("get %s: %s", request.URL.Path, response.Status)
	}

	document := new(view.Document)
	return document, json.NewDecoder(response.Body).Decode(document)
}
