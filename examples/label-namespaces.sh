#!/usr/bin/env bash
# Adds team=unknown to namespaces that have the label example.com/tenant and no team: hark run namespaces -- ./label-namespaces.sh
set -euo pipefail
version=$(jq -r '.object | select(.kind == "Namespace").metadata | select(.labels["example.com/tenant"] and .labels.team == null).resourceVersion')
[[ $version ]] || exit 0
kubectl label namespace "$HARK_NAME" team=unknown --resource-version "$version" --field-manager "$HARK_FIELD_MANAGER"
