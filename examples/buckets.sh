#!/usr/bin/env bash
# Keeps a directory for each ConfigMap, and removes it with the ConfigMap. $BUCKETS stands for storage that all replicas reach.
# A ConfigMap that loses its label keeps its directory until it is deleted.
# hark manifest configmaps -A -n ops -l bucket --finalizer example.com/bucket --image IMAGE --script buckets.sh -- ./buckets.sh
set -eu
bucket=${BUCKETS:-/tmp/buckets}/$HARK_NAMESPACE.$HARK_NAME
case $HARK_TYPE in
  ADDED | MODIFIED) mkdir -p "$bucket" ;;
  DELETED) rm -rf "$bucket" ;;
esac
