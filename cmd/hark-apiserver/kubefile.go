package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/internal/program/atomicfile"
)

// ownContext is the context in all kubeconfig files that this program writes.
const ownContext = "harktest"

// kubeconfigFile is a kubeconfig file for a server in this process.
type kubeconfigFile struct {
	path    string // absolute
	content []byte
}

// checkOverwrite returns an error if the path is a kubeconfig that hark did not write. ""
// means a temporary file.
func (s *session) checkOverwrite(path string) error {
	if path == "" {
		return nil
	}
	target, err := atomicfile.Target(path)
	var content []byte
	if err == nil {
		content, err = os.ReadFile(target)
	}
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return s.fileExistsError(err)
	case isReplaceable(content):
		return nil
	}
	return s.fileExistsError(errors.New(s.localize("%v exists and was not written by hark", "%v 已存在，且不是由 hark 写出的", path)))
}

// fileExistsError adds advice to the error of an existing file.
func (s *session) fileExistsError(err error) error {
	return newFailure(err.Error(), s.localize("hark-apiserver --kubeconfig-out with a file that does not exist yet", "hark-apiserver --kubeconfig-out 换一个尚不存在的文件"))
}

// writeError adds advice to a write error. "" means a temporary file.
func (s *session) writeError(path string, err error) error {
	try := s.localize("hark-apiserver --kubeconfig-out with a file in another directory, which must exist, be writable and have space", "hark-apiserver --kubeconfig-out 换一个目录中的文件；该目录须已存在、可写且有空间")
	if path == "" {
		try = s.localize("TMPDIR=DIR hark-apiserver, with a writable directory; %v is not writable", "TMPDIR=DIR hark-apiserver，换一个可写的目录；%v 不可写", os.TempDir())
	}
	return newFailure(err.Error(), try)
}

// isReplaceable reports whether a file is empty, as after mktemp, or a kubeconfig
// that this program has written.
func isReplaceable(content []byte) bool {
	if len(bytes.TrimSpace(content)) == 0 {
		return true
	}
	config, err := clientcmd.Load(content)
	if err != nil {
		return false
	}
	return len(config.Contexts) == 1 && config.Contexts[ownContext] != nil &&
		len(config.Clusters) == 1 && config.Clusters[ownContext] != nil
}

// newKubeconfigFile writes a kubeconfig with mode 0600; "" creates a temporary file. It
// follows links. The file appears with its whole content, for programs that wait
// for it.
func newKubeconfigFile(path string, content []byte) (*kubeconfigFile, error) {
	if path == "" {
		file, err := os.CreateTemp("", "hark-*.kubeconfig")
		if err != nil {
			return nil, err
		}
		_, err = file.Write(content)
		if err = errors.Join(err, file.Close()); err != nil {
			return nil, errors.Join(err, os.Remove(file.Name()))
		}
		path = file.Name()
	} else if err := atomicfile.Write(path, content, 0o600); err != nil {
		return nil, err
	}
	target, err := atomicfile.Target(path)
	if err == nil {
		target, err = atomicfile.Absolute(target)
	}
	return &kubeconfigFile{path: target, content: content}, err
}

// remove removes the file, unless somebody has replaced it.
func (f *kubeconfigFile) remove() error {
	content, err := os.ReadFile(f.path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("kubeconfig: %w", err)
	case !bytes.Equal(content, f.content):
		return nil
	}
	return os.Remove(f.path)
}
