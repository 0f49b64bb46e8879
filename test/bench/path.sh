#!/bin/sh
# path.sh counts the functions of Hark that an update of a pod enters, from the connection to
# the worker, and lists them by file. A function counts if it was entered for each of the 10,600
# updates that come one by one.
set -eu
cd "$(dirname "$0")"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
go build -cover -covermode=atomic -coverpkg=github.com/gocampus/hark/... -o "$dir/bench" .
mkdir "$dir/counts"
GOCOVERDIR="$dir/counts" "$dir/bench" -quick -rows pods -sides hark >/dev/null
go tool covdata textfmt -i="$dir/counts" -o="$dir/profile"
go tool cover -func="$dir/profile" >"$dir/functions"
awk '
	{ place = $1 }
	FNR == NR { # github.com/…/file.go:12.34,15.2 3 COUNT
		split(place, part, ".go:"); split(part[2], line, ".")
		k = part[1] ".go:" line[1] ":"
		if ($3 + 0 > count[k]) count[k] = $3 + 0
		next
	}
	place !~ /\/bench\// && count[place] >= 10600 { # github.com/…/file.go:12: NAME 100.0%
		split(place, part, ".go:"); sub(/.*\/hark\//, "", part[1])
		names[part[1] ".go"] = names[part[1] ".go"] " " $2; functions++
	}
	END {
		for (file in names) { files++; print file ":" names[file] | "sort" }
		close("sort"); print functions " functions in " files " files"
	}
' "$dir/profile" "$dir/functions"
