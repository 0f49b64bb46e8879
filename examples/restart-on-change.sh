#!/usr/bin/env bash
# Restarts a Deployment that has the label example.com/restart-on-change=true when the data of a ConfigMap that it uses changes.
#
# hark manifest deployments -A -n ops -l example.com/restart-on-change=true --related referenced=configmaps \
#   --allow get,patch=deployments --image IMAGE --script restart-on-change.sh -- ./restart-on-change.sh
#
# The checksums are in an annotation of the Deployment, not of its pods, so storing the first ones restarts nothing.
# Without the label a Deployment is not touched. It keeps the annotation, so it catches up if the label returns.
set -euo pipefail
input=$(cat)
query() { jq -cSr "$@" <<<"$input"; }
command -v sha256sum >/dev/null || sha256sum() { shasum -a 256; } # for macOS

if [[ $HARK_RESOURCE != deployments.apps || $(query '.related.referenced == null') == true ]]; then
  echo "use the flags in the header of $0" >&2
  exit 100
fi
[[ $(query '.object.metadata.labels["example.com/restart-on-change"]') == true ]] || exit 0

sums=$(query '.related.referenced[] | select(.kind == "ConfigMap") | .metadata.name, [.data, .binaryData]' |
  while read -r name && read -r data; do
    printf '{"%s": "%.16s"}' "$name" "$(sha256sum <<<"$data")"
  done | jq -s add)

# A deleted ConfigMap keeps its checksum, because new pods could not start without it. A newly used one restarts
# nothing, because that edit has started a rollout. With resourceVersion, the patch fails if the Deployment has changed.
patch=$(query --argjson sums "$sums" '.object
  | ((.metadata.annotations["example.com/config-checksums"] // "{}" | try fromjson catch {} | objects) // {}) as $old
  | [.spec.template.spec | .. | objects | .configMap, .configMapRef, .configMapKeyRef | objects | .name | strings] as $used
  | ($used | unique | map({(.): ($sums[.] // $old[.] // "missing")}) | add // {}) as $new
  | select($new != $old)
  | .metadata.resourceVersion as $version
  | {metadata: {resourceVersion: $version, annotations: {"example.com/config-checksums": ($new | tojson)}}}
  | if any($used[]; $old[.] and $old[.] != $new[.])
    then .spec.template.metadata.annotations["example.com/restarted-after-version"] = $version else . end')
[[ $patch ]] || exit 0
kubectl -n "$HARK_NAMESPACE" patch deployment "$HARK_NAME" --type merge --field-manager "$HARK_FIELD_MANAGER" -p "$patch"
