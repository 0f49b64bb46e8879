// Package atomicfile replaces files atomically. A reader finds either the old
// or the new content, even after a crash.
//
// Write needs permission to write to the directory, not to the file. Other hard
// links keep the old content. A process that is killed during Write leaves a
// file named .NAME.NUMBER behind.
package atomicfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// maxLinks is the number of symbolic links that Linux follows in one path.
const maxLinks = 40

// Target returns the path that Write would replace, after following all
// symbolic links. The file need not exist, but its directory must. The caller
// must not pass the path through filepath.Clean, because ".." after a link
// leads to the parent of the link's target, and Clean would drop both.
//
// Target fails if the file exists and is not a regular file, or if the path
// leads through a link in /proc to an open file, as /dev/stdout does.
func Target(path string) (string, error) {
	current := path

	// Each round follows one link, and one more round finds the file itself.
	for range maxLinks + 1 {
		dir, name := filepath.Split(current)
		namesDirectory := name == "" || name == "." || name == ".."
		if namesDirectory {
			return "", withPathInError(path, current, errDirectory)
		}

		// The dot turns an empty dir into the working directory.
		dir, err := resolveDirectory(dir + ".")
		if err != nil {
			return "", withPathInError(path, current, err)
		}

		// Join cleans the path, which is safe now that dir has no links.
		current = filepath.Join(dir, name)
		to, err := os.Readlink(current)
		switch {
		case err != nil:
			// The file is not a link, or does not exist.
			return current, checkReplaceable(path, current)
		case strings.HasPrefix(dir, "/proc/"):
			return "", withPathInError(path, path, errProcLink)
		case filepath.IsAbs(to):
			current = to
		default:
			// Join would clean away a ".." that follows a link within to.
			current = dir + string(filepath.Separator) + to
		}
	}
	return "", &fs.PathError{Op: "open", Path: path, Err: errors.New("too many links")}
}

// The reasons why a file cannot be replaced.
var (
	errDirectory = errors.New("is a directory")
	errIrregular = errors.New("not a regular file")
	errProcLink  = errors.New("an open file without a path")
)

// resolveDirectory returns the path of a directory without links.
func resolveDirectory(path string) (string, error) {
	// A link in /proc may lead elsewhere than its text says, so check that both
	// paths name the same directory. Try a few times, because ordinary links
	// may change between the calls.
	for range 3 {
		dir, err := filepath.EvalSymlinks(path)
		if err != nil {
			return "", err
		}
		viaPath, err := os.Stat(path)
		if err != nil {
			return "", err
		}
		if found, err := os.Stat(dir); err == nil && os.SameFile(viaPath, found) {
			return dir, nil
		}
	}
	return "", errProcLink
}

// checkReplaceable returns an error if target exists and is not a regular file.
// path is the caller's name for it.
func checkReplaceable(path, target string) error {
	found, err := os.Lstat(target)
	switch {
	case err != nil || found.Mode().IsRegular():
		// If there is a real problem, opening the file reports it.
		return nil
	case found.IsDir():
		return withPathInError(path, target, errDirectory)
	}
	return withPathInError(path, target, errIrregular)
}

// Write replaces the content and the mode of a file, or creates it. It follows
// symbolic links, and fails where Target does. After an error the file is
// unchanged.
//
// The content is on disk when Write returns. If the system cannot sync a
// directory, a crash may still bring back the old file.
func Write(path string, content []byte, mode fs.FileMode) error {
	target, temp, err := createTemp(path)
	if err != nil {
		return err
	}

	if err := writeAndRename(target, temp, content, mode); err != nil {
		// The first error is the one that matters.
		_ = os.Remove(temp.Name())
		return withPathInError(path, target, err)
	}
	syncDirectory(filepath.Dir(target))
	return nil
}

// syncDirectory writes the entries of a directory to disk, so that a rename
// survives a crash. It ignores errors, because the file has already been
// replaced, and not all systems can sync a directory.
func syncDirectory(name string) {
	if dir, err := os.Open(name); err == nil {
		_ = dir.Sync()
		_ = dir.Close()
	}
}

// writeAndRename writes and closes the temporary file, and renames it to
// target.
func writeAndRename(target string, temp *os.File, content []byte, mode fs.FileMode) error {
	// The content must be on disk before the rename, or a crash could leave an
	// incomplete file under the target's name.
	_, err := temp.Write(content)
	if err == nil {
		err = temp.Chmod(mode)
	}
	if err == nil {
		err = temp.Sync()
	}
	if err = errors.Join(err, temp.Close()); err != nil {
		return err
	}

	return os.Rename(temp.Name(), target)
}

// maxBase is how many bytes of the target's name are used in the name of the
// temporary file. It leaves room for the prefix and suffix even on encrypted
// file systems that allow only 143 bytes.
const maxBase = 100

// createTemp resolves path, and creates a temporary file in the directory of
// its target, because a rename does not work across file systems.
func createTemp(path string) (target string, temp *os.File, err error) {
	target, err = Target(path)
	if err != nil {
		return "", nil, err
	}

	// Shorten the name without leaving half a character.
	dir, base := filepath.Split(target)
	base = strings.ToValidUTF8(base[:min(len(base), maxBase)], "")
	temp, err = os.CreateTemp(cmp.Or(dir, "."), "."+base+".*")
	if errors.Is(err, fs.ErrPermission) {
		// Name the directory, because the file itself may well be writable.
		err = fmt.Errorf("cannot create a file in %s: %w", filepath.Dir(target), fs.ErrPermission)
	}
	if err != nil {
		return "", nil, withPathInError(path, target, err)
	}
	return target, temp, nil
}

// withPathInError returns err as an *fs.PathError about the caller's path. It
// drops the path that err names, which may be that of the temporary file and
// would mean nothing to the user. If links lead to another target, the error
// names that too.
func withPathInError(path, target string, err error) error {
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err
	} else if failed, ok := errors.AsType[*os.LinkError](err); ok {
		err = failed.Err
	}

	if target != path && target != filepath.Clean(path) {
		err = fmt.Errorf("which leads to %s: %w", target, err)
	}
	return &fs.PathError{Op: "write", Path: path, Err: err}
}
