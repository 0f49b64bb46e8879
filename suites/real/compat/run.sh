#!/usr/bin/env bash
# Installs servers and proxies, and compares Hark with client-go.
#
# HARK_COMPAT_SERVERS may name other servers: absolute folders with a kube-apiserver, the oldest
# first, separated by colons. etcd is taken from the same folder or from PATH, kubectl from PATH.
set -euo pipefail
cd "$(dirname "$0")"
go=${GO:-go} cache=${XDG_CACHE_HOME:-$HOME/.cache}/hark/compat
versions="1.25.3 1.30.3 1.34.3"

fail() { echo "compat: $*" >&2; exit 1; }

# install PACKAGE VERSION PROGRAM prints the folder with a program from conda-forge.
install() {
	if [ ! -x "$cache/$1-$2/bin/$3" ]; then
		command -v micromamba >/dev/null ||
			fail "$3 is missing: install micromamba, or set HARK_COMPAT_SERVERS as suites/real/compat/run.sh describes"
		micromamba create -q -y -p "$cache/$1-$2" -c conda-forge "$1=$2" >&2 || fail "micromamba cannot install $1 $2"
	fi
	echo "$cache/$1-$2/bin"
}

if [ -z "${HARK_COMPAT_SERVERS:-}" ]; then
	PATH=$(install etcd 3.4 etcd):$PATH
	servers=
	for version in $versions; do servers+=:$(install kubernetes-server "$version" kube-apiserver); done
	servers+=:$(cd ../cluster && $go run ./cmd/hark-cluster build)
	export HARK_COMPAT_SERVERS=${servers#:}
fi

PATH=$PATH:/usr/sbin
command -v kubectl >/dev/null || PATH=$PATH:$(install kubernetes-client 1.34 kubectl)
if ! command -v haproxy >/dev/null || ! command -v nginx >/dev/null; then
	{ apt-get update && apt-get install -y --no-install-recommends haproxy nginx; } >&2 ||
		fail "install haproxy and nginx"
fi

mkdir -p ../../../bin
$go test -vet=off -c -o ../../../bin/compat.test .
exec ../../../bin/compat.test -test.parallel 100 -test.timeout 20m -test.run "${RUN:-}"
