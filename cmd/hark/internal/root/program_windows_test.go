package root

import (
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

func TestRun_asksForTheInterpreterOfAScript(t *testing.T) {
	t.Chdir(home(t))
	const problem = "error: Windows cannot start ./a.sh by its #! line, so name its interpreter\n"
	for _, tc := range []struct{ file, content, want string }{
		{"./a.sh", "#!/bin/sh\r\n", problem + "try: sh ./a.sh\n"},
		{"./a.sh", "#!/usr/bin/env bash\n", problem + "try: bash ./a.sh\n"},
		{"./a.cmd", "@echo off\r\n", "no kubeconfig was found"}, // the program is accepted
	} {
		write(t, tc.file, tc.content)
		got := run(t.Context(), nil, "hark", "run", "pods", "--", tc.file)
		if got.code != cmdutil.ExitError || !strings.Contains(got.err, tc.want) {
			t.Errorf("%q: %swant %s", tc.content, got, tc.want)
		}
	}
}
