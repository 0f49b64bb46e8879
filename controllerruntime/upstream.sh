#!/usr/bin/env bash
# Runs the black-box cache tests of the controller-runtime dependency, with harkctrl.NewCache in place of
# cache.New. KUBEBUILDER_ASSETS names the folder with a real kube-apiserver and etcd.
set -euo pipefail
cd "$(dirname "$0")"
: "${KUBEBUILDER_ASSETS:?no control plane}" "${GO:=go}"
"$GO" mod download sigs.k8s.io/controller-runtime
source=$("$GO" list -m -f '{{.Dir}}' sigs.k8s.io/controller-runtime)/pkg
work=$(mktemp -d ./_upstream.XXXXXX)
trap 'rm -r "$work"' EXIT
# Only the specs of a cancelled first read or GetInformer get a second attempt. controller-runtime starts the informer,
# and looks at the context only if it has not synced yet. So they can fail with any informer.
retry='s/It\("should (allow .*informer.* to be|return an error when context is) cancelled",/& FlakeAttempts(2),/'
for file in $(grep -l '^package cache_test' "$source"/cache/*_test.go) "$source"/client/consistency_envtest_test.go; do
	sed -E -e "$retry" -e 's/cache\.New([(,])/newHarkCache\1/; s/testenv\.Start\(\)/withOwnWrites(&)/; s/^package .*/package cache_test/' "$file" >"$work/${file##*/}"
done
cat >"$work/hark_test.go" <<'GO'
package cache_test

import (
	"sync/atomic"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/onsi/ginkgo/v2"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
)

var isReplaced atomic.Bool

func newHarkCache(config *rest.Config, o cache.Options) (cache.Cache, error) {
	isReplaced.Store(true)
	return harkctrl.NewCache(config, o)
}

// withOwnWrites wraps the configuration of all caches and clients.
func withOwnWrites(config *rest.Config, err error) (*rest.Config, error) {
	if err != nil {
		return nil, err
	}
	return clientgo.ReadYourWrites(config), nil
}

var _ = ginkgo.ReportAfterSuite("replacement", func(ginkgo.Report) {
	if !isReplaced.Load() {
		ginkgo.Fail("cache.New was not replaced")
	}
})
GO
grep -q '= withOwnWrites' "$work"/cache_suite_test.go
"$GO" test -vet=off -count=1 -v -timeout 20m "$work" -ginkgo.no-color
