package cli

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/cli/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// maxKubeconfig limits the size of a kubeconfig. It is enough for thousands of clusters.
const maxKubeconfig = 16 << 20

// settleKubeconfigs makes sure that kubeconfigs can be read more than once, by hark
// and by the programs that it runs.
func (s *session) settleKubeconfigs(cmd *cobra.Command) error {
	flag := cmd.Flags().Lookup("kubeconfig")
	if flag == nil {
		return nil
	}
	if err := s.settleCertificates(cmd); err != nil {
		return err
	}
	given := flag.Value.String()
	paths := []string{given}
	if given == "" {
		paths = filepath.SplitList(os.Getenv(clientcmd.RecommendedConfigPathEnvVar))
	}
	settled := slices.Clone(paths)
	for i, path := range paths {
		var err error
		if settled[i], err = s.settleKubeconfig(cmd.Context(), path); err != nil {
			return err
		}
	}
	switch {
	case slices.Equal(settled, paths):
		return nil
	case given != "":
		return flag.Value.Set(settled[0])
	}
	return os.Setenv(clientcmd.RecommendedConfigPathEnvVar, strings.Join(settled, string(filepath.ListSeparator)))
}

// settleKubeconfig returns the path of a regular file. It copies what can be read
// only once, such as <(cmd), to a temporary file. It returns the path of a file that
// is missing or empty, for the errors of client-go.
func (s *session) settleKubeconfig(ctx context.Context, path string) (string, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil || info.IsDir():
		return path, nil
	case info.Size() > maxKubeconfig:
		return "", s.largeKubeconfig(path)
	case info.Mode().IsRegular():
		return path, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return path, nil
	}
	defer context.AfterFunc(ctx, func() { _ = file.Close() })()
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxKubeconfig+1))
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case err != nil:
		return "", newFailure(fmt.Sprintf("kubeconfig: %v", err), "", err)
	case len(content) > maxKubeconfig:
		return "", s.largeKubeconfig(path)
	case len(content) == 0:
		return path, nil
	}
	return s.writePrivate(content)
}

// writePrivate writes a temporary file that only the user can read, and returns its absolute path.
func (s *session) writePrivate(content []byte) (path string, err error) {
	if s.tempDir == "" {
		s.tempDir, err = process.TempDir()
	}
	if err == nil {
		path = filepath.Join(s.tempDir, rand.Text())
		err = os.WriteFile(path, content, 0o600)
	}
	if err != nil {
		return "", newFailure(err.Error(), s.say(text.TryFolder, "folder", os.TempDir(), "command", s.path), err)
	}
	return path, nil
}

// settleCertificates replaces pipes in the TLS flags by temporary files.
func (s *session) settleCertificates(cmd *cobra.Command) error {
	for _, name := range [...]string{clientcmd.FlagCAFile, clientcmd.FlagCertFile, clientcmd.FlagKeyFile} {
		path, err := cmd.Flags().GetString(name)
		if err != nil || path == "" || isEndless(path) { // connection.config reports the last case
			continue
		}
		if path, err = s.settleKubeconfig(cmd.Context(), path); err != nil {
			return err
		}
		if err := cmd.Flags().Set(name, path); err != nil {
			return err
		}
	}
	return nil
}

// isEndless reports whether a file is too large to be read at once, or a device such
// as /dev/zero. It returns false for a pipe.
func isEndless(path string) bool {
	info, err := os.Stat(path)
	return err == nil && (info.Size() > maxKubeconfig || info.Mode()&os.ModeDevice != 0)
}

func (s *session) largeKubeconfig(path string) error {
	return newFailure(s.say(text.LargeKubeconfig, "file", path), s.say(text.TryKubeconfig, "command", s.path), nil)
}
