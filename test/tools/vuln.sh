#!/usr/bin/env bash
# Looks for known vulnerabilities in what the modules given as arguments compile.
# Without its database it cannot tell: it says so and passes, or fails with VULN=required.
set -euo pipefail
cd "$(dirname "$0")/.."
export GOWORK=off
govulncheck=$(go tool -n -modfile=.ci/tools.mod govulncheck)
report=$(mktemp)
trap 'rm -f "$report"' EXIT
for module in "$@"; do
	echo "vuln $module"
	if (cd "$module" && "$govulncheck" ./...) >"$report" 2>&1; then
		continue
	fi
	cat "$report"
	if ! grep -q 'fetching vulnerabilities' "$report"; then
		exit 1
	fi
	echo "NOT CHECKED: the vulnerability database cannot be reached. This says nothing about the modules."
	[ "${VULN:-}" != required ]
	exit
done
