#!/usr/bin/env bash
# Runs the tests of the controller-runtime dependency on hark-apiserver. The arguments are its packages.
set -euo pipefail
cd "$(dirname "$0")/.."
: "${GO:=go}"
unset HARK_ENVTEST USE_EXISTING_CLUSTER TEST_ASSET_KUBE_APISERVER TEST_ASSET_ETCD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
assets=$("$GO" run ./cmd/hark-apiserver envtest path --dir "$work/assets")
"$GO" mod download sigs.k8s.io/controller-runtime
cp -R "$("$GO" list -m -f '{{.Dir}}' sigs.k8s.io/controller-runtime)" "$work/source"
chmod -R u+w "$work/source"
# The copy gets the workspace's versions of its requirements, so that the libraries are compiled once.
awk '/^\t.* v[0-9]/ {print $1}' "$work/source/go.mod" |
	xargs "$GO" list -m -e -f '{{if .Version}}-require={{.Path}}@{{.Version}}{{end}}' |
	xargs "$GO" mod edit -modfile="$work/source/go.mod"
KUBEBUILDER_ASSETS=$assets GOWORK=off "$GO" test -C "$work/source" -mod=mod -vet=off -ldflags='-s -w' -count=1 -timeout 30m "$@"
