#!/usr/bin/env bash
# Keeps a JSON document in an HTTP store outside the cluster for each Record, and deletes it with the Record.
#
# kubectl apply -f record-crd.yaml
# kubectl -n ops create secret generic store --from-file STORE_TOKEN=token.txt
# hark manifest records.example.com -A -n ops --finalizer example.com/record --env STORE_URL=URL --from secret/store \
#   --image IMAGE --script record.sh -- ./record.sh
#
# The store takes GET, PUT and DELETE with a bearer token, and supports ETags. Replicas share nothing but the store.
# Each document has the UID of its Record as its owner, and no other document is changed.
# One opts in by creating a Record, not by a label, so the finalizer sees every way of opting out, also after a downtime.
set -euo pipefail
: "${STORE_URL:?set it with --env}" "${STORE_TOKEN:?set it with --from secret/store}"
park() { echo "$1" >&2; exit 100; } # until the Record changes
[[ $HARK_RESOURCE == records.example.com ]] || park "use the flags in the header of $0"
[[ $HARK_TYPE != UNSELECTED ]] || exit 0 # the Record still exists
record=$(jq -c '.object // .last')
wanted=$(jq -cS '{owner: .metadata.uid, value: .spec.value}' <<<"$record")

# The token is passed as a file, because others can read the arguments of a process.
request() {
  curl -sS --max-time 15 -H @<(echo "Authorization: Bearer $STORE_TOKEN") "$@" "$STORE_URL/$HARK_NAMESPACE/$HARK_NAME"
}
body=$(mktemp)
trap 'rm -f "$body"' EXIT
answer=$(request -o "$body" -w '%{http_code} %header{etag}')

# With its condition, a write fails if somebody has created or changed the document since this read.
case $answer in
  404*) stored='' condition='If-None-Match: *' ;;
  '200 '?*) stored=$(jq -cS . "$body" || true) condition="If-Match: ${answer#* }" ;;
  *) echo "the store answers $answer; want 404, or 200 with an ETag" >&2; exit 1 ;;
esac
is_ours() { [[ $(jq '.owner?' <<<"$stored") == "$(jq .owner <<<"$wanted")" ]]; }

if [[ $HARK_TYPE == DELETED ]]; then
  is_ours || exit 0
  request --fail -o /dev/null -X DELETE -H "$condition"
  echo deleted
elif [[ $(jq 'any(.metadata.finalizers[]?; . == "example.com/record")' <<<"$record") != true ]]; then
  park "use --finalizer example.com/record, or the document could outlive its Record"
elif [[ $answer == 200* ]] && ! is_ours; then
  echo "the store has a document of this name that belongs to somebody else" >&2
  exit 1 # retried, because hark does not see when that document goes
elif [[ $stored != "$wanted" ]]; then
  request --fail -o /dev/null -X PUT -H "$condition" --json @- <<<"$wanted"
  echo stored
fi
