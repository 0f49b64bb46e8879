package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
	"time"
)

// release describes a release and its files.
type release struct {
	version string
	date    time.Time // of every file in the archives
	builds  []built
}

// built is hark built for one system. The first file is the program.
type built struct {
	os, arch string
	files    []file
}

type file struct {
	name string // with slashes
	mode fs.FileMode
	data []byte
}

// program returns the name of the program in the archive.
func (b built) program() string {
	if b.os == "windows" {
		return "hark.exe"
	}
	return "hark"
}

// archive returns the file name of a build's archive.
func (r release) archive(b built) string {
	extension := ".tar.gz"
	if b.os == "windows" {
		extension = ".zip"
	}
	return fmt.Sprintf("hark_%s_%s_%s%s", strings.TrimPrefix(r.version, "v"), b.os, b.arch, extension)
}

// write writes all files of the release.
func (r release) write(dist string) (err error) {
	content := map[string][]byte{} // by file name
	for _, b := range r.builds {
		pack := r.tarGz
		if b.os == "windows" {
			pack = r.zip
		}
		if content[r.archive(b)], err = pack(b.files); err != nil {
			return err
		}
	}
	if content["hark_"+strings.TrimPrefix(r.version, "v")+"_image.tar"], err = r.image(); err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(content)) {
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content[name]), name)
	}
	if content["hark.yaml"], err = r.krew(content); err != nil {
		return err
	}
	content["checksums.txt"] = sums.Bytes()
	for name, data := range content {
		if err := os.WriteFile(filepath.Join(dist, name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (r release) tar(files []file) ([]byte, error) {
	var packed bytes.Buffer
	archive := tar.NewWriter(&packed)
	for _, f := range files {
		header := &tar.Header{Name: f.name, Mode: int64(f.mode.Perm()), Size: int64(len(f.data)), ModTime: r.date, Typeflag: tar.TypeReg}
		if f.mode.IsDir() {
			header.Typeflag, header.Mode = tar.TypeDir, 0o1777
		}
		if err := archive.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := archive.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return packed.Bytes(), err
}

func (r release) tarGz(files []file) ([]byte, error) {
	data, err := r.tar(files)
	return gzipped(data), err
}

func gzipped(data []byte) []byte {
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	_, _ = writer.Write(data) // writing to a buffer cannot fail
	_ = writer.Close()
	return packed.Bytes()
}

func (r release) zip(files []file) ([]byte, error) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for _, f := range files {
		header := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: r.date}
		header.SetMode(f.mode)
		entry, err := archive.CreateHeader(header)
		if err != nil {
			return nil, err
		}
		if _, err := entry.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return packed.Bytes(), err
}

//go:embed krew.yaml.tmpl
var krewManifest string

// krew returns the manifest with which krew installs hark as a plugin of kubectl.
func (r release) krew(content map[string][]byte) ([]byte, error) {
	type platform struct{ OS, Arch, Archive, Sum, Program string }
	data := struct {
		Version   string
		Platforms []platform
	}{Version: r.version}
	for _, b := range r.builds {
		name := r.archive(b)
		data.Platforms = append(data.Platforms, platform{b.os, b.arch, name, fmt.Sprintf("%x", sha256.Sum256(content[name])), b.program()})
	}
	var text bytes.Buffer
	err := template.Must(template.New("krew").Parse(krewManifest)).Execute(&text, data)
	return text.Bytes(), err
}
