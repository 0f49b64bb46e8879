//go:build unix

package process

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestHasCutOffJob_isTrueForAChildThatFloodsTheOutput(t *testing.T) {
	p := start(t, Spec{Path: "/bin/sh", Args: []string{"-c", "yes &"}, Stdout: io.Discard})
	if err := p.Wait(t.Context(), patience); err != nil || !p.HasCutOffJob() {
		t.Errorf("Wait: %v, HasCutOffJob: %t", err, p.HasCutOffJob())
	}
}

func TestStart_losesNoOutputToASlowWriter(t *testing.T) {
	reader, writer := io.Pipe()
	script := "echo first; sleep 0.1; echo last"
	p, err := Start(Spec{Path: "/bin/sh", Args: []string{"-c", script}, Stdout: writer})
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		<-p.Ended()
		writer.Close()
	}()

	// The first line blocks in writer, while the last is still in the program's pipe.
	time.Sleep(2 * linger)
	if got, _ := io.ReadAll(reader); !strings.HasSuffix(string(got), "last\n") {
		t.Errorf("the output is %q; want both lines", got)
	}
	if p.HasCutOffJob() {
		t.Error("the slow writer was taken for a process that keeps the output open")
	}
}
