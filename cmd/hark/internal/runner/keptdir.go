package runner

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// keptDir is a private temporary directory, which is created again after somebody
// has emptied TMPDIR. It is not safe for concurrent use.
type keptDir struct {
	*openDir             // where the last file was written
	first    fs.FileInfo // tells which owner hark's own directories have
}

// keepDir returns a keptDir for a directory that has just been created. Call close
// at the end.
func keepDir(path string) (*keptDir, error) {
	dir, err := openDirAt(path)
	if err != nil {
		return nil, err
	}
	return &keptDir{openDir: dir, first: dir.info}, nil
}

func (d *keptDir) close() { _ = d.root.Close() }

// has reports whether neither a file nor the directory has been removed. A file that
// cannot be seen counts as present, because the program may give it away.
func (d *keptDir) has(name string) bool {
	_, err := d.root.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist) && d.isInPlace()
}

// write replaces a file, and first creates the directory if necessary.
func (d *keptDir) write(name string, content []byte) (err error) {
	// Try several times, because a running program may empty TMPDIR again.
	for range 10 {
		err = d.ensureInPlace()
		if err == nil {
			err = d.writeFile(name, content)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

// ensureInPlace creates the directory again if it has been removed. It may exist
// already, because "kubectl config" creates it too. Its files are then removed, so
// that none can pass for one that hark has written.
func (d *keptDir) ensureInPlace() error {
	if d.isInPlace() {
		return nil
	}

	if err := os.Mkdir(d.path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	dir, err := openDirAt(d.path)
	if err != nil {
		return err
	}

	// Another user's kubeconfig could choose which plugin the program's kubectl runs.
	switch {
	case !haveSameOwner(dir.info, d.first):
		err = fmt.Errorf("%s belongs to another user; remove it, or restart hark", d.path)
	case !dir.isInPlace():
		err = fmt.Errorf("%s is a link, or is gone: %w", d.path, fs.ErrNotExist)
	default:
		_ = dir.root.Chmod(".", 0o700) // not all file systems have modes
		err = dir.removeFiles()
	}
	if err != nil {
		_ = dir.root.Close()
		return err
	}

	d.close()
	d.openDir = dir
	return nil
}

// openDir is a directory that is held open. So no other directory can get its inode
// and pass for it, and no write can end up in one that has taken its name.
type openDir struct {
	path string
	root *os.Root
	info fs.FileInfo // as it was when it was opened
}

func openDirAt(path string) (*openDir, error) {
	root, err := os.OpenRoot(path + "/.") // the dot refuses a pipe, which would block
	if err != nil {
		return nil, err
	}
	info, err := root.Stat(".")
	if err != nil {
		_ = root.Close()
		return nil, err
	}
	return &openDir{path: path, root: root, info: info}, nil
}

// isInPlace reports whether the path names this directory, and not a link to it.
func (d *openDir) isInPlace() bool {
	found, err := os.Lstat(d.path)
	return err == nil && os.SameFile(d.info, found)
}

// removeFiles empties the directory.
func (d *openDir) removeFiles() error {
	entries, err := fs.ReadDir(d.root.FS(), ".")
	for _, entry := range entries {
		err = errors.Join(err, d.root.RemoveAll(entry.Name()))
	}
	return err
}

// writeFile replaces a file atomically. The file need not survive a crash.
func (d *openDir) writeFile(name string, content []byte) error {
	temp := rand.Text()
	defer func() { _ = d.root.Remove(temp) }()

	if err := d.root.WriteFile(temp, content, 0o600); err != nil {
		return err
	}
	return d.root.Rename(temp, name)
}
