package harktest

import jsonpatch "gopkg.in/evanphx/json-patch.v4"

// maxPatchCopyBytes is the API's limit for the total size of the copy
// operations of a JSON patch. Without it, a few operations that each copy the
// whole object could produce gigabytes.
const maxPatchCopyBytes = 3 << 20

// Package jsonpatch offers the limit only as a global variable. It is set here,
// before any patch, unless the program has set it already. Package service must
// not do that, because every program that uses Hark imports it.
func init() {
	if jsonpatch.AccumulatedCopySizeLimit == 0 {
		jsonpatch.AccumulatedCopySizeLimit = maxPatchCopyBytes
	}
}
