package main

import (
	"strings"
	"testing"
)

func TestEnvtestPath_suggestsAFixWithoutACacheFolder(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, "")
	}
	got := run(t.Context(), "envtest", "path")
	if got.code != 1 || !strings.Contains(got.String(), "try: hark-apiserver envtest path --dir FOLDER") {
		t.Errorf("hark-apiserver envtest path = %s; want a hint at --dir", got)
	}
}
