#!/usr/bin/env bash
# Keeps a copy of the Secret ops/pull in every namespace.
# hark manifest namespaces -n ops --related all=secret/pull --related namespace=secret/pull \
#   --allow get,create,patch,delete=secret/pull:n=ALL --image IMAGE --script copy-secret.sh -- ./copy-secret.sh
set -euo pipefail
input=$(cat)
[[ $HARK_NAME != ops && $(jq -r .object.status.phase <<<"$input") == Active ]] || exit 0
copy=$(jq '.related.all[] | {apiVersion, kind, type, data, metadata: {name: "pull"}}' <<<"$input")
[[ $copy ]] || exec kubectl -n "$HARK_NAME" delete secret pull --ignore-not-found
kubectl -n "$HARK_NAME" apply --server-side --force-conflicts --field-manager "$HARK_FIELD_MANAGER" -f - <<<"$copy"
