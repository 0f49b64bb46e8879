#!/usr/bin/env bash
# Keeps a copy of the Secret ops/pull in each namespace that has the label example.com/pull-secret=true.
#
# hark manifest namespaces -n ops --related all=secret/pull --related namespace=secret/pull \
#   --allow create=secrets:n=ALL --allow update,delete=secret/pull:n=ALL \
#   --image IMAGE --script copy-secret.sh -- ./copy-secret.sh
#
# Each copy has the label example.com/copy-for=NAMESPACE, and no other Secret is changed. Copies stay while the source is missing.
# Do not select the namespaces with -l: the script must see those without the label, to delete their copies also after a downtime.
set -euo pipefail
input=$(cat)
query() { jq -cr "$1" <<<"$input"; }
park() { echo "$1" >&2; exit 100; } # until the namespace or one of the Secrets changes

[[ $HARK_KIND == Namespace && $(query '.related.all and .related.namespace') == true ]] || park "use the flags in the header of $0"
[[ $HARK_NAME != ops && $(query .object.status.phase) == Active ]] || exit 0
pull='select(.kind == "Secret" and .metadata.name == "pull")'
source=$(query ".related.all[] | $pull"' | select(.metadata.namespace == "ops") | {type, data}')
present=$(query ".related.namespace[] | $pull")
copy=$(jq -c 'select(.metadata.labels["example.com/copy-for"] == env.HARK_NAME)' <<<"$present")

# Each write fails if the Secret is no longer the one in the input, so it cannot hit one that somebody has just created.
write() { kubectl "$1" -n "$HARK_NAME" --field-manager "$HARK_FIELD_MANAGER" -f -; }
delete_copy() {
  jq '{preconditions: (.metadata | {uid, resourceVersion})}' <<<"$copy" |
    kubectl delete --raw "/api/v1/namespaces/$HARK_NAME/secrets/pull" -f - >/dev/null
  echo "secret/pull deleted"
}

if [[ $(query '.object.metadata.labels["example.com/pull-secret"]') != true ]]; then
  [[ -z $copy ]] || delete_copy
elif [[ -z $source ]]; then
  park "the Secret ops/pull is missing"
elif [[ -z $present ]]; then
  jq '. + {apiVersion: "v1", kind: "Secret", metadata: {name: "pull", labels: {"example.com/copy-for": env.HARK_NAME}}}' <<<"$source" | write create
elif [[ -z $copy ]]; then
  park "the namespace has its own Secret pull"
elif [[ $(jq .type <<<"$copy") != "$(jq .type <<<"$source")" ]]; then
  delete_copy # a type cannot change; the deletion causes the run that creates the new copy
elif [[ $(jq -S .data <<<"$copy") != "$(jq -S .data <<<"$source")" ]]; then
  jq -s add <<<"$copy $source" | write replace
fi
