package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"sigs.k8s.io/yaml"
)

func example() release {
	files := func(program string) []file {
		return []file{
			{program, 0o755, []byte("the program")}, {"LICENSE", 0o644, []byte("the licence")},
			{"man/hark.1", 0o644, []byte("the manual")},
		}
	}
	return release{version: "v0.1.0", date: time.Unix(1_700_000_000, 0).UTC(), builds: []built{
		{"linux", "amd64", files("hark")}, {"linux", "arm64", files("hark")}, {"windows", "amd64", files("hark.exe")},
	}}
}

func TestRelease_isReproducible(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	for _, dist := range []string{first, second} {
		if err := example().write(dist); err != nil {
			t.Fatal(err)
		}
	}
	entries, err := os.ReadDir(first)
	if err != nil {
		t.Fatal(err)
	}
	if len(entries) != 6 { // three archives, the image, checksums and the manifest
		t.Errorf("the release has %d files", len(entries))
	}
	for _, entry := range entries {
		if read(t, first, entry.Name()) != read(t, second, entry.Name()) {
			t.Errorf("%s differs between two runs", entry.Name())
		}
	}
}

func TestArchive_hasProgramAndLicence(t *testing.T) {
	dist := t.TempDir()
	if err := example().write(dist); err != nil {
		t.Fatal(err)
	}
	opened, err := os.Open(filepath.Join(dist, "hark_0.1.0_linux_amd64.tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	unpacked, err := gzip.NewReader(opened)
	if err != nil {
		t.Fatal(err)
	}
	entries := entriesOf(t, unpacked)
	if entries["hark"] != "-rwxr-xr-x the program" || entries["LICENSE"] != "-rw-r--r-- the licence" || entries["man/hark.1"] == "" {
		t.Errorf("the archive has %v", entries)
	}
	zipped, err := zip.OpenReader(filepath.Join(dist, "hark_0.1.0_windows_amd64.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer zipped.Close()
	if len(zipped.File) != 3 || zipped.File[0].Name != "hark.exe" {
		t.Errorf("the zip begins with %s", zipped.File[0].Name)
	}
}

func TestManifest_namesEachArchiveWithItsChecksum(t *testing.T) {
	dist := t.TempDir()
	if err := example().write(dist); err != nil {
		t.Fatal(err)
	}
	var plugin struct {
		Metadata struct{ Name string }
		Spec     struct {
			Version, ShortDescription string
			Platforms                 []struct {
				Selector         struct{ MatchLabels map[string]string }
				URI, SHA256, Bin string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, dist, "hark.yaml")), &plugin); err != nil {
		t.Fatal(err)
	}
	if plugin.Metadata.Name != "hark" || plugin.Spec.Version != "v0.1.0" || len(plugin.Spec.Platforms) != 3 {
		t.Fatalf("the manifest is %+v", plugin)
	}
	if n := len(plugin.Spec.ShortDescription); n == 0 || n > 50 {
		t.Errorf("the short description has %d characters; krew allows 50", n)
	}
	for _, p := range plugin.Spec.Platforms {
		name := p.URI[strings.LastIndex(p.URI, "/")+1:]
		if sum := fmt.Sprintf("%x", sha256.Sum256([]byte(read(t, dist, name)))); p.SHA256 != sum {
			t.Errorf("%s: the manifest has %s, the file %s", name, p.SHA256, sum)
		}
		if !strings.Contains(name, p.Selector.MatchLabels["os"]+"_"+p.Selector.MatchLabels["arch"]) {
			t.Errorf("%v leads to %s", p.Selector.MatchLabels, name)
		}
	}
}

func TestImage_runsHarkOnEachArchitecture(t *testing.T) {
	dist, folder := t.TempDir(), t.TempDir()
	if err := example().write(dist); err != nil {
		t.Fatal(err)
	}
	opened, err := os.Open(filepath.Join(dist, "hark_0.1.0_image.tar"))
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	for name, entry := range entriesOf(t, opened) {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		_, data, _ := strings.Cut(entry, " ")
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	root, err := layout.ImageIndexFromPath(folder)
	if err != nil {
		t.Fatal(err)
	}
	top, err := root.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	index, err := root.ImageIndex(top.Manifests[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Index(index); err != nil {
		t.Fatal(err)
	}
	images, err := index.IndexManifest()
	if err != nil {
		t.Fatal(err)
	}
	var architectures []string
	for _, descriptor := range images.Manifests {
		architectures = append(architectures, descriptor.Platform.Architecture)
		image, err := index.Image(descriptor.Digest)
		if err != nil {
			t.Fatal(err)
		}
		config, err := image.ConfigFile()
		if err != nil {
			t.Fatal(err)
		}
		content := mutate.Extract(image)
		entries := entriesOf(t, content)
		content.Close()
		if config.Config.Entrypoint[0] != "/hark" || entries["hark"] != "-rwxr-xr-x the program" || entries["LICENSE"] == "" {
			written, _ := json.Marshal(config)
			t.Errorf("the image has %v and %s", entries, written)
		}
	}
	if fmt.Sprint(architectures) != "[amd64 arm64]" {
		t.Errorf("the image is for %v", architectures)
	}
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// entriesOf returns the mode and content of each file in a tar archive.
func entriesOf(t *testing.T, r io.Reader) map[string]string {
	t.Helper()
	entries := map[string]string{}
	for archive := tar.NewReader(r); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return entries
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		entries[header.Name] = header.FileInfo().Mode().String() + " " + string(data)
	}
}
