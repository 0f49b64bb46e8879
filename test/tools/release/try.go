package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// try unpacks the archive for this machine and runs its program, also as the
// kube-apiserver of tests.
func (r release) try(dist string) error {
	this := built{os: runtime.GOOS, arch: runtime.GOARCH}
	archive := filepath.Join(dist, r.archive(this))
	if _, err := os.Stat(archive); os.IsNotExist(err) {
		return nil // it was not asked for
	}
	dir, err := os.MkdirTemp("", "try")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	// On Windows tar reads zip files, too.
	if out, err := exec.Command("tar", "-xf", archive, "-C", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("tar: %w: %s", err, out)
	}
	hark := filepath.Join(dir, this.program())
	version, err := output(nil, hark, "version")
	if err != nil {
		return err
	}
	if !strings.HasPrefix(string(version), "hark "+r.version+" ") {
		return fmt.Errorf("hark version prints %q", version)
	}
	servers, err := output(nil, hark, "envtest", "path", "--dir", filepath.Join(dir, "envtest"))
	if err != nil {
		return err
	}
	served, err := output(nil, filepath.Join(strings.TrimSpace(string(servers)), "kube-apiserver"), "--version")
	if err != nil {
		return err
	}
	if !strings.HasPrefix(string(served), "Kubernetes v") {
		return fmt.Errorf("kube-apiserver --version prints %q", served)
	}
	log.Printf("tried: %s", version)
	return nil
}
