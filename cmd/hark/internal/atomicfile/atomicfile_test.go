package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/gocampus/hark/internal/testing/testenv"
)

func TestWrite_createsAndReplacesFiles(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")

	for _, c := range []struct {
		content string
		mode    fs.FileMode
	}{{"one", 0o600}, {"two, longer", 0o644}, {"", 0o600}} {
		if err := Write(path, []byte(c.content), c.mode); err != nil {
			t.Fatal(err)
		}
		holds(t, path, c.content)
		info, err := os.Stat(path)
		if testenv.HasPermissionBits(t) && (err != nil || info.Mode() != c.mode) {
			t.Errorf("mode %v, %v; want %v", info.Mode(), err, c.mode)
		}
	}

	holdsOnly(t, dir, "file")
}

func TestWrite_keepsLinks(t *testing.T) {
	testenv.NeedsSymlinks(t)
	dir, others := t.TempDir(), t.TempDir()
	link, second := filepath.Join(others, "link"), filepath.Join(others, "second")
	if err := errors.Join(
		os.Symlink("link", second),
		os.Symlink(filepath.Join(dir, "file"), link),
	); err != nil {
		t.Fatal(err)
	}

	for _, content := range []string{"made", "replaced"} { // the first write creates the file
		if err := Write(second, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		holds(t, filepath.Join(dir, "file"), content)
	}

	if to, err := os.Readlink(second); err != nil || to != "link" {
		t.Errorf("the link leads to %q, %v; want it as it was", to, err)
	}
	holdsOnly(t, others, "link second")
	holdsOnly(t, dir, "file")
}

// Every path leads to real/g, because a/dir links to real/sub, whose parent is
// real. Cleaning the path before following the link would lead to a/g instead.
func TestWrite_resolvesParentFoldersBehindLinks(t *testing.T) {
	testenv.NeedsSymlinks(t)
	for path, links := range map[string]map[string]string{
		"a/dir/f":             {"real/sub/f": "../g"},
		"a/l":                 {"a/l": "dir/../g"},
		"a/dir/../g":          {},
		"a/dir/../l":          {"real/l": "g"},
		"a/one":               {"a/one": "dir/two", "real/sub/two": "./../g"},
		"a/absolute":          {"a/absolute": "DIR/a/dir/../g"},
		"a/dir/./../sub/../g": {},
	} {
		t.Run(path, func(t *testing.T) {
			dir := t.TempDir()
			at := func(name string) string { return filepath.Join(dir, name) }
			err := errors.Join(
				os.MkdirAll(at("real/sub"), 0o700),
				os.Mkdir(at("a"), 0o700),
				os.WriteFile(at("a/g"), []byte("another"), 0o600),
				os.Symlink("../real/sub", at("a/dir")),
			)
			for link, to := range links {
				err = errors.Join(err, os.Symlink(strings.Replace(to, "DIR", dir, 1), at(link)))
			}
			if err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(dir + "/a/dir/../sub"); err != nil {
				t.Skipf(`needs a system that follows links before it resolves "..": %v`, err)
			}

			if err := Write(dir+"/"+path, []byte("new"), 0o600); err != nil {
				t.Fatal(err)
			}
			holds(t, at("real/g"), "new")
			holds(t, at("a/g"), "another")

			// The same must hold for a relative path.
			t.Chdir(at("a"))
			if err := Write(strings.Replace("../"+path, "../a/", "./", 1),
				[]byte("newer"), 0o600); err != nil {
				t.Fatal(err)
			}
			holds(t, at("real/g"), "newer")
			holds(t, at("a/g"), "another")
		})
	}
}

func TestWrite_rejectsALinkThroughAMissingFolder(t *testing.T) {
	testenv.NeedsSymlinks(t)
	dir := t.TempDir()
	link, file := filepath.Join(dir, "link"), filepath.Join(dir, "file")
	if err := errors.Join(
		os.Symlink("none/../file", link),
		os.WriteFile(file, []byte("another"), 0o600),
	); err != nil {
		t.Fatal(err)
	}

	if err := Write(link, []byte("new"), 0o600); !errors.Is(err, fs.ErrNotExist) ||
		!strings.Contains(err.Error(), link) {
		t.Errorf("%v; want an error that names %s", err, link)
	}
	holds(t, file, "another")
}

func TestWrite_acceptsLongNames(t *testing.T) {
	for _, name := range []string{strings.Repeat("n", 250), "n" + strings.Repeat("名", 80)} {
		path := filepath.Join(t.TempDir(), name)
		if err := Write(path, []byte("new"), 0o600); err != nil {
			t.Fatal(err)
		}
		holds(t, path, "new")

		// The name of the temporary file is shortened, which must not split a
		// character.
		_, beside, err := createTemp(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := beside.Close(); err != nil || !utf8.ValidString(beside.Name()) {
			t.Errorf("%q beside it, %v; want whole characters", beside.Name(), err)
		}
	}
}

func TestWrite_followsAsManyLinksAsTheSystem(t *testing.T) {
	testenv.NeedsSymlinks(t)
	dir := t.TempDir()
	at := func(i int) string { return filepath.Join(dir, fmt.Sprint(i)) }
	for i := range maxLinks {
		if err := os.Symlink(at(i), at(i+1)); err != nil {
			t.Fatal(err)
		}
	}

	if err := Write(at(maxLinks), []byte("new"), 0o600); err != nil {
		t.Error(err)
	}
	holds(t, at(0), "new")
}

// Links in /proc lead to open files, but the path that such a link shows may
// belong to another file.
func TestWrite_rejectsLinksToOpenFiles(t *testing.T) {
	testenv.NeedsSymlinks(t)
	if _, err := os.Readlink("/proc/self/cwd"); err != nil {
		t.Skipf("needs /proc: %v", err)
	}

	dir := t.TempDir()
	file, err := os.Create(filepath.Join(dir, "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	link := filepath.Join(dir, "link")
	if err := os.Symlink(fmt.Sprintf("/proc/self/fd/%d", file.Fd()), link); err != nil {
		t.Fatal(err)
	}

	if err := Write(link, []byte("new"), 0o600); err == nil ||
		!strings.Contains(err.Error(), link+": "+errProcLink.Error()) {
		t.Errorf("%v; want that %s has no path", err, link)
	}

	t.Chdir(dir)
	// The link cwd shows the true path of its folder, so it is accepted.
	if err := Write("/proc/self/cwd/file", []byte("new"), 0o600); err != nil {
		t.Error(err)
	}
	holds(t, "file", "new")

	if err := os.Rename(dir, dir+"2"); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil { // a new folder with the same name is a different one
		t.Fatal(err)
	}
	if err := Write("/proc/self/cwd/../"+filepath.Base(dir)+"2/file", []byte("newer"), 0o600); err != nil {
		t.Error(err)
	}
	holds(t, dir+"2/file", "newer")
}

func TestWrite_replacesOnlyRegularFiles(t *testing.T) {
	if err := Write(os.DevNull, nil, 0o600); err == nil {
		t.Errorf("%s is replaced", os.DevNull)
	}
	if info, err := os.Stat(os.DevNull); err == nil && info.Mode().IsRegular() {
		t.Errorf("%s is a file now", os.DevNull)
	}
}

func TestWrite_returnsErrorsWithThePath(t *testing.T) {
	dir := t.TempDir()
	occupied := filepath.Join(dir, "dir")
	if err := os.Mkdir(occupied, 0o700); err != nil {
		t.Fatal(err)
	}

	for _, path := range []string{
		filepath.Join(dir, "none", "file"), occupied, occupied + "/", dir + "/.", dir + "/none/",
	} {
		var failed *fs.PathError
		if err := Write(path, []byte("new"), 0o600); !errors.As(err, &failed) || failed.Path != path {
			t.Errorf("Write(%s): %v; want an error that names it", path, err)
		}
	}
	holdsOnly(t, dir, "dir")
}

func TestWrite_rejectsALoopOfLinks(t *testing.T) {
	testenv.NeedsSymlinks(t)
	dir := t.TempDir()
	loop := filepath.Join(dir, "loop")
	if err := os.Symlink("loop", loop); err != nil {
		t.Fatal(err)
	}

	var failed *fs.PathError
	if err := Write(loop, []byte("new"), 0o600); !errors.As(err, &failed) || failed.Path != loop {
		t.Errorf("%v; want an error that names %s", err, loop)
	}
	holdsOnly(t, dir, "loop")
}

func TestWrite_returnsErrorsWithTheTargetOfALink(t *testing.T) {
	testenv.NeedsSymlinks(t)
	dir := t.TempDir()
	link, target := filepath.Join(dir, "link"), filepath.Join(dir, "gone", "file")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}

	err := Write(link, []byte("new"), 0o600)
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), link+": which leads to "+target) {
		t.Errorf("%v; want that %s leads to %s, which does not exist", err, link, target)
	}
}

func TestReplace_keepsTheFileAfterAnError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := Write(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}

	target, beside, err := createTemp(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := beside.Close(); err != nil { // writes to a closed file fail, as on a full disk
		t.Fatal(err)
	}

	if err := writeAndRename(target, beside, []byte("new"), 0o600); err == nil {
		t.Error("a failed write returned no error")
	}
	holds(t, path, "old")
}

func holds(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s holds %q, %v; want %q", path, got, err, want)
	}
}

// holdsOnly checks the names in a folder. want has them sorted, and separated
// by spaces.
func holdsOnly(t *testing.T, dir, want string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}

	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if got := strings.Join(names, " "); got != want {
		t.Errorf("%s holds %s; want %s", dir, got, want)
	}
}
