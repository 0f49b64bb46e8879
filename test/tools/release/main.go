// Command release builds the files of a release: an archive for each system, their
// checksums, a manifest for krew, and a container image as an OCI layout.
//
//	go run ./tools/release -version v0.1.0 -o dist linux/amd64 darwin/arm64
//
// The same commit and version give the same files. At the end it unpacks the
// archive for this machine and runs the program.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("release: ")
	version := flag.String("version", "", "such as v0.1.0")
	dist := flag.String("o", "dist", "directory to write to; it must be new or empty")
	flag.Parse()
	if !semver.IsValid(*version) || semver.Canonical(*version) != *version {
		log.Fatalf("-version %q: write it as v0.1.0", *version)
	}
	if flag.NArg() == 0 {
		log.Fatal("name the systems, such as linux/amd64")
	}
	if err := run(*version, *dist, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(version, dist string, targets []string) error {
	if changes, err := output(nil, "git", "status", "--porcelain"); err != nil || len(changes) > 0 {
		return errors.Join(err, errors.New("the work tree has changes: commit them first"))
	}
	if entries, _ := os.ReadDir(dist); len(entries) > 0 {
		return fmt.Errorf("%s is not empty", dist)
	}
	if err := os.MkdirAll(dist, 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "release")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	seconds, err := output(nil, "git", "log", "-1", "--format=%ct")
	if err != nil {
		return err
	}
	unix, err := strconv.ParseInt(strings.TrimSpace(string(seconds)), 10, 64)
	if err != nil {
		return err
	}
	r := release{version: version, date: time.Unix(unix, 0).UTC()}
	common, err := commonFiles(work, r.date)
	if err != nil {
		return err
	}
	for _, target := range targets {
		log.Print("building for ", target)
		b, err := build(work, version, target)
		if err != nil {
			return err
		}
		b.files = append(b.files, common...)
		r.builds = append(r.builds, b)
	}
	if err := r.write(dist); err != nil {
		return err
	}
	return r.try(dist)
}

// buildFlags make the build reproducible. Without grpc's traces the linker can
// drop methods that nothing calls.
var buildFlags = []string{"-trimpath", "-buildvcs=false", "-tags", "grpcnotrace"}

// commonFiles returns the files that are the same for every system.
func commonFiles(work string, date time.Time) ([]file, error) {
	if _, err := output(nil, "go", "build", "-o", filepath.Join(work, "licenses"), "./tools/licenses"); err != nil {
		return nil, err
	}
	manual := filepath.Join(work, "manual")
	env := []string{fmt.Sprint("SOURCE_DATE_EPOCH=", date.Unix()), "CGO_ENABLED=0"}
	if _, err := output(env, "go", slices.Concat([]string{"run"}, buildFlags, []string{"./cmd/hark/internal/manual", manual})...); err != nil {
		return nil, err
	}
	licence, err := os.ReadFile("LICENSE")
	if err != nil {
		return nil, err
	}
	files := []file{{"LICENSE", 0o644, licence}}
	err = fs.WalkDir(os.DirFS(manual), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(manual, path))
		files = append(files, file{path, 0o644, data})
		return err
	})
	return files, err
}

// maxSize is the maximum size of the program in bytes.
const maxSize = 60_000_000

// build compiles hark for a system, and collects the licences of its modules.
func build(work, version, target string) (built, error) {
	system, arch, _ := strings.Cut(target, "/")
	b := built{os: system, arch: arch}
	env := []string{"GOOS=" + system, "GOARCH=" + arch, "CGO_ENABLED=0"}
	program := filepath.Join(work, system+"_"+arch)
	link := "-s -w -X github.com/gocampus/hark/cmd/hark/internal/cli.released=" + version
	if _, err := output(env, "go", slices.Concat([]string{"build"}, buildFlags, []string{"-ldflags", link, "-o", program, "./cmd/hark"})...); err != nil {
		return b, err
	}
	data, err := os.ReadFile(program)
	if err != nil {
		return b, err
	}
	if len(data) > maxSize {
		return b, fmt.Errorf("hark for %s has %d bytes, more than %d", target, len(data), maxSize)
	}
	licences, err := output(env, filepath.Join(work, "licenses"), "./cmd/hark")
	b.files = []file{{b.program(), 0o755, data}, {"LICENSES.txt", 0o644, licences}}
	return b, err
}

// output runs a command with additional environment variables and returns its
// output.
func output(env []string, name string, args ...string) ([]byte, error) {
	cmd := exec.Command(name, args...)
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, stderr.Bytes())
	}
	return out, nil
}
