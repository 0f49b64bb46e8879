package listwatch

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/kube"
)

// discoveryServer answers the lists and the discovery of Deployments.
type discoveryServer struct {
	listCode, discoveryCode int
	discoveryDelay          time.Duration
}

func (s *discoveryServer) roundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/deployments") {
		const list = `{"kind":"DeploymentList","metadata":{"resourceVersion":"1"},"items":[]}`
		return answer(s.listCode, wire.ContentTypeJSON, list), nil
	}

	if err := sleep.For(r.Context(), s.discoveryDelay); err != nil {
		return nil, err
	}
	const resources = `{"resources":[{"name":"deployments","kind":"Deployment"}]}`
	return answer(s.discoveryCode, wire.ContentTypeJSON, resources), nil
}

// afterOneList runs a test for a required and for an optional kind, each after
// one successful list.
func afterOneList(t *testing.T, test func(*testing.T, *discoveryServer, *Source)) {
	for _, isOptional := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			server := &discoveryServer{listCode: 200, discoveryCode: 200}
			config := &rest.Config{Host: "http://server", Transport: transport(server.roundTrip)}
			client := connect(t, config, kube.Options{})
			source := New(client, deploymentKind, Options{Optional: isOptional})
			items(t, source, protocol.ListOptions{})
			test(t, server, source)
		})
	}
}

func TestSource_recoversWhileDiscoveryFails(t *testing.T) {
	for _, fault := range []discoveryServer{
		{discoveryCode: 403}, {discoveryCode: 429}, {discoveryCode: 503}, {discoveryDelay: time.Hour},
	} {
		afterOneList(t, func(t *testing.T, server *discoveryServer, source *Source) {
			began := time.Now()
			*server = fault
			server.listCode = 404
			if err := listError(t.Context(), source); errors.Is(err, protocol.ErrKindGone) {
				t.Errorf("%+v: the kind counts as gone", fault)
			}

			server.listCode = 200
			err := listError(t.Context(), source)
			if took := time.Since(began); err != io.EOF || took > 5*time.Second {
				t.Errorf("%+v: the list has ended with %v after %s", fault, err, took)
			}
		})
	}
}

func TestSource_learnsFromASlowDiscoveryThatAKindIsGone(t *testing.T) {
	afterOneList(t, func(t *testing.T, server *discoveryServer, source *Source) {
		*server = discoveryServer{listCode: 404, discoveryCode: 404, discoveryDelay: 15 * time.Second}

		// The time limit for discovery starts at 5 s, and doubles whenever it is
		// exceeded. These lists raise it above the delay.
		for range 4 {
			_ = listError(t.Context(), source)
		}

		for range 3 {
			if err := listError(t.Context(), source); !errors.Is(err, protocol.ErrKindGone) {
				t.Errorf("got %v; want that the kind is gone", err)
			}
		}
	})
}

// A namespace that is no longer watched must not fail the retries of the others.
func TestDiscover_sharesNoAnswerThatWasCanceled(t *testing.T) {
	afterOneList(t, func(t *testing.T, _ *discoveryServer, source *Source) {
		retry := connection.Request{IsRetry: true}
		ctx, cancel := context.WithCancel(t.Context())
		_, _ = source.discover(ctx, retry, func(ctx context.Context) (kube.Kind, error) {
			cancel()
			return kube.Kind{}, ctx.Err()
		})

		kind, err := source.discover(t.Context(), retry, func(context.Context) (kube.Kind, error) {
			return deploymentKind, nil
		})
		if err != nil || kind.GVK != deploymentKind.GVK {
			t.Errorf("the next discovery returned %v, %v", kind.GVK, err)
		}
	})
}
