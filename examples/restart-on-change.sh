#!/usr/bin/env bash
# Restarts a Deployment when a ConfigMap that it uses changes, and once to store the first checksum.
# hark manifest deployments -A -n ops --on add,update --related namespace=configmaps \
#   --allow get,patch=deployments --image IMAGE --script restart-on-change.sh -- ./restart-on-change.sh
set -euo pipefail
input=$(cat)
data=$(jq -cS '[.object.spec | .. | objects | (.configMap, .configMapRef, .configMapKeyRef).name] as $used
  | .related.namespace[] | select(.metadata.name | IN($used[])) | [.data, .binaryData]' <<<"$input")
sum=$(sha256sum <<<"$data" | cut -c1-16)
[[ $data && $sum != $(jq -r '.object.spec.template.metadata.annotations["checksum/config"]' <<<"$input") ]] || exit 0
kubectl -n "$HARK_NAMESPACE" patch deployment "$HARK_NAME" --field-manager "$HARK_FIELD_MANAGER" \
  -p '{"spec":{"template":{"metadata":{"annotations":{"checksum/config":"'"$sum"'"}}}}}'
