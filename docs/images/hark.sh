#!/usr/bin/env bash
# What the terminal in the README shows. "make images" runs it, with hark and kubectl in PATH.
set -euo pipefail
cd "$(dirname "$0")/../../examples"
dir=$(mktemp -d)
hark demo >"$dir/log" &
server=$!
trap 'kill $server; wait $server || true; rm -r "$dir"' EXIT
until grep -qs '^kubeconfig: ' "$dir/log"; do
  kill -0 $server
  sleep 0.1
done
KUBECONFIG=$(sed -n 's/^kubeconfig: //p' "$dir/log")
export KUBECONFIG
# The demo's own pods are in the namespace "default".
kubectl create namespace dev >/dev/null
kubectl config set-context --current --namespace dev >/dev/null

type_() { sleep 1; echo "$ $*"; sleep 0.5; }

type_ hark watch pods --explain
hark watch pods --explain --color always --for 7s 2>/dev/null &
watch=$!
sleep 1
kubectl run web --image=nginx >/dev/null
sleep 3
kubectl delete pod web >/dev/null
wait $watch
for name in blog shop; do
  kubectl create namespace $name >/dev/null
  kubectl label namespace $name example.com/tenant=$name >/dev/null
done
type_ hark run namespaces -l example.com/tenant --once -- ./label-namespaces.sh
hark run namespaces -l example.com/tenant --once -- ./label-namespaces.sh 2>&1 | tail -n +2
