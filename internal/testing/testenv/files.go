package testenv

import (
	"os"
	"path/filepath"
	"testing"
)

// NeedsSymlinks skips the test if it cannot create symbolic links.
func NeedsSymlinks(t testing.TB) {
	t.Helper()
	link := filepath.Join(t.TempDir(), "link")
	err := os.Symlink("target", link)
	if err == nil {
		// Wine reports success without creating a link.
		_, err = os.Readlink(link)
	}
	if err != nil {
		t.Skipf("needs symbolic links: %v", err)
	}
}

// HasPermissionBits reports whether files keep their Unix permission bits.
func HasPermissionBits(t testing.TB) bool {
	t.Helper()
	const mode = 0o700
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, nil, mode); err != nil {
		t.Fatal(err)
	}

	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Mode().Perm() == mode
}
