package kube

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/watcherr"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

func TestClientGoErrors_haveTheSameKinds(t *testing.T) {
	pods := schema.GroupResource{Resource: "pods"}
	for _, tc := range []struct {
		err  error
		want watcherr.Type
	}{
		{apierrors.NewForbidden(pods, "", errors.New("no")), watcherr.Forbidden},
		{apierrors.NewUnauthorized("who?"), watcherr.Unauthorized},
		{apierrors.NewResourceExpired("old"), watcherr.Expired},
		{apierrors.NewTooManyRequests("slowly", 9), watcherr.TooManyRequests},
		{fmt.Errorf("wrapped: %w", apierrors.NewNotFound(pods, "x")), watcherr.NotFound},
		{syscall.ECONNRESET, watcherr.Unavailable},
	} {
		got := discoveryError(tc.err)
		if got.Type != tc.want || !errors.Is(got, tc.err) {
			t.Errorf("%v: %s; want %s", tc.err, got.Type, tc.want)
		}
		if wait := got.RetryAfter; tc.want == watcherr.TooManyRequests && wait != 9*time.Second {
			t.Errorf("RetryAfter is %s; want 9s", wait)
		}
	}
}

func TestDiscovery_saysWhereARedirectLeads(t *testing.T) {
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://login.test/form?token=secret", http.StatusFound)
	})

	_, err := client.Resolve(t.Context(), "pods")
	want := "discover what the server serves: a redirect that is not followed, to http://login.test/form"
	if e := watchError(t, err); e.Message != want {
		t.Errorf("the error is %q; want %q", e.Message, want)
	}
}

func TestKindFor_agreesWithDiscoveryOnStableKinds(t *testing.T) {
	client := connect(t, harktest.Start(t).Config(), Options{})
	for version, kinds := range stableKinds {
		if version == "autoscaling/v1" {
			continue // harktest serves its only kind in autoscaling/v2
		}
		for name := range strings.FieldsSeq(kinds.namespaced + " " + kinds.cluster) {
			gvk := schema.FromAPIVersionAndKind(version, name)
			got, _ := client.KindFor(t.Context(), gvk)
			if want, err := client.Resolve(t.Context(),
				name+"."+gvk.Version+"."+gvk.Group); got != want || err != nil {
				t.Errorf("KindFor = %#v; discovery has %#v, %v", got, want, err)
			}
		}
	}
}

func TestHasProtobuf_holdsOnlyForKindsThatClientGoKnows(t *testing.T) {
	for _, kind := range []Kind{podKind, nodeKind, widgetKind, deploymentKind} {
		if got := hasProtobuf(kind.GVK); got != kind.Protobuf {
			t.Errorf("hasProtobuf(%s) = %v; want %v", kind.GVK, got, kind.Protobuf)
		}
	}

	if hasProtobuf(schema.GroupVersionKind{Group: "apps", Version: "v9", Kind: "Deployment"}) {
		t.Error("a version newer than client-go has protobuf")
	}
}
