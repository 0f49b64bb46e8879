//go:build unix

package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// redirected are descriptors that a user opens for the program, as with "3>log".
var redirected = []int{3, 9, jobsDescriptor, jobsDescriptor + 2, 63}

func init() {
	roles["watcher of jobs"] = func() {
		s := program("writer")
		ended := make(chan struct{})
		s.AfterJobs = func() { close(ended) }
		_ = must.Get(Start(s)).Wait(context.Background(), DefaultKillAfter)
		<-ended
	}
	roles["writer"] = func() {
		for _, fd := range redirected {
			fmt.Fprintln(os.NewFile(uintptr(fd), ""), fd)
		}
	}
}

func TestStart_passesOnTheDescriptorsThatThisProcessHasInherited(t *testing.T) {
	log := must.Get(os.Create(filepath.Join(t.TempDir(), "log")))
	defer log.Close()

	s := program("watcher of jobs")
	cmd := exec.Command(s.Path)
	cmd.Env = s.Env
	cmd.ExtraFiles = make([]*os.File, 64-3)
	want := ""
	for _, fd := range redirected {
		cmd.ExtraFiles[fd-3] = log
		want += fmt.Sprintln(fd)
	}

	rig.Must(t, cmd.Run())
	rig.WantEqual(t, string(must.Get(os.ReadFile(log.Name()))), want)
}
