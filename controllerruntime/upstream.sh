#!/usr/bin/env bash
# Runs the black-box cache tests of the controller-runtime dependency, with harkcache.New in place of
# cache.New. KUBEBUILDER_ASSETS names the folder with a real kube-apiserver and etcd.
set -euo pipefail
cd "$(dirname "$0")"
: "${KUBEBUILDER_ASSETS:?no control plane}" "${GO:=go}"
"$GO" mod download sigs.k8s.io/controller-runtime
source=$("$GO" list -m -f '{{.Dir}}' sigs.k8s.io/controller-runtime)/pkg
work=$(mktemp -d ./_upstream.XXXXXX)
trap 'rm -r "$work"' EXIT
# Only the specs of a cancelled GetInformer get a second attempt. controller-runtime starts the informer,
# and looks at the context only if it has not synced yet. So they can fail with any informer.
retry='s/It\("should allow .*informer.* to be cancelled",/& FlakeAttempts(2),/'
for file in $(grep -l '^package cache_test' "$source"/cache/*_test.go) "$source"/client/consistency_envtest_test.go; do
	sed -E -e "$retry" -e 's/cache\.New([(,])/newHarkCache\1/; s/^package .*/package cache_test/' "$file" >"$work/${file##*/}"
done
cat >"$work/hark_test.go" <<'GO'
package cache_test

import (
	"fmt"
	"regexp"

	"github.com/gocampus/hark/controllerruntime/harkcache"
	"github.com/onsi/ginkgo/v2"
)

var newHarkCache = harkcache.New

var _ = ginkgo.ReportAfterSuite("fallbacks", func(report ginkgo.Report) {
	logged, reasons, total := regexp.MustCompile(`harkcache.*"reason": "(.*)"`), map[string]int{}, 0
	for _, spec := range report.SpecReports {
		if match := logged.FindStringSubmatch(spec.CapturedGinkgoWriterOutput); match != nil {
			reasons[match[1]]++
			total++
		}
	}
	fmt.Printf("\n%d of %d specs kept a kind decoded:\n", total, report.PreRunStats.SpecsThatWillRun)
	for reason, count := range reasons {
		fmt.Printf("%5d  %s\n", count, reason)
	}
	if total == 0 {
		ginkgo.Fail("harkcache has logged nothing: cache.New was not replaced")
	}
})
GO
"$GO" test -vet=off -count=1 -v -timeout 20m "$work" -ginkgo.no-color
