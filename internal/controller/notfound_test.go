package controller_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestGet_reportsAMissingObjectUnderASelector(t *testing.T) {
	secrets := func(selector string, namespaces ...string) hark.Watch {
		return hark.Reads[corev1.Secret]().WithLabelSelector(selector).InNamespaces(namespaces...)
	}
	for name, test := range map[string]struct {
		watches               []hark.Watch
		isNotFound, isOutside bool
	}{
		"a selector":            {[]hark.Watch{secrets("by=me")}, true, true},
		"a selector, on demand": {[]hark.Watch{secrets("by=me").OnDemand()}, true, true},
		"another namespace":     {[]hark.Watch{secrets("by=me", "default")}, false, true},
		"a second Watch of all": {[]hark.Watch{secrets("by=me"), secrets("")}, true, false},
		"a second one is forbidden": {
			[]hark.Watch{secrets("by=me"), secrets("", "default", "shop")},
			false,
			false,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			w.Inject(harktest.Fault{Resource: "secrets", Namespace: "shop", Code: http.StatusForbidden})

			c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
				Watches:   test.watches,
				Reconcile: rig.DoNothing,
			})
			rig.Start(t, c)
			rig.Settle(time.Second)

			_, err := hark.Get[corev1.Secret](t.Context(), c.Cache(), hark.Key{Namespace: "shop", Name: "child"})
			if err == nil ||
				apierrors.IsNotFound(err) != test.isNotFound ||
				errors.Is(err, hark.ErrOutsideSelection) != test.isOutside {
				t.Errorf("%s: %v; want not found %t, and outside %t",
					name, err, test.isNotFound, test.isOutside)
			}
		})
	}
}
