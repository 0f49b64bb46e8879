// Package envtest stands in for controller-runtime's package, and for the server.
package envtest

import (
	"os"
	"slices"
	"strings"
)

// Has reports whether the variable SCENARIO has the word, alone or as in "hark:word" for the current server.
func Has(word string) bool {
	words := strings.Fields(os.Getenv("SCENARIO"))
	return slices.Contains(words, word) || slices.Contains(words, os.Getenv("HARK_ENVTEST")+":"+word)
}

// Start writes the line that hark-apiserver writes when it starts.
func Start() {
	if !Has("download") && os.Getenv("TEST_ASSET_KUBE_APISERVER") == os.Getenv("KUBEBUILDER_ASSETS")+"/kube-apiserver" {
		os.WriteFile(os.Getenv("HARK_ENVTEST_LOG"), []byte(os.Getenv("HARK_ENVTEST")+" v1\n"), 0o600)
	}
}
