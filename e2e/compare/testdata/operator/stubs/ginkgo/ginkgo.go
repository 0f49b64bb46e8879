// Package ginkgo has the flags and the report of Ginkgo.
package ginkgo

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

var (
	_      = flag.Int("ginkgo.seed", 0, "")
	_      = flag.Bool("ginkgo.no-color", false, "")
	report = flag.String("ginkgo.json-report", "", "")
)

// RunSpecs reports three specs, of which two have the same name.
func RunSpecs(t *testing.T, beforeSuite, first, second string) {
	fmt.Println("Running Suite: Specs")
	os.WriteFile(*report, fmt.Appendf(nil, `[{"SpecReports": [
		{"LeafNodeType": "BeforeSuite", "State": %q},
		{"ContainerHierarchyTexts": ["a pod"], "LeafNodeType": "It", "LeafNodeText": "starts", "State": %q},
		{"ContainerHierarchyTexts": ["a pod"], "LeafNodeType": "It", "LeafNodeText": "starts", "State": %q},
		{"ContainerHierarchyTexts": ["a pod"], "LeafNodeType": "It", "LeafNodeText": "stops", "State": "pending"}]}]`,
		beforeSuite, first, second), 0o600)
	if second != "passed" {
		t.Fail()
	}
}
