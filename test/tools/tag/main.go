// Command tag tags the modules of this repository with a version, so that they can
// be installed. It commits their go.mod files without replacements, and tags that
// commit for each module.
//
//	go run ./test/tools/tag v0.1.0
//	git push origin $(git tag --points-at v0.1.0)
//
// The branch does not change. With -proxy DIR it also writes the modules to a
// folder. GOPROXY=file://DIR installs them from there before anything is pushed.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
	"golang.org/x/mod/zip"
)

const root = "github.com/gocampus/hark"

// folders lists the released modules. A module comes after the modules that it
// requires.
var folders = []string{".", "harktest/apiserver", "cmd/hark", "cmd/hark-apiserver"}

func main() {
	log.SetFlags(0)
	log.SetPrefix("tag: ")
	proxy := flag.String("proxy", "", "directory to write the modules to")
	flag.Parse()
	version := flag.Arg(0)
	if flag.NArg() != 1 || !semver.IsValid(version) || semver.Canonical(version) != version {
		log.Fatal("usage: tag [-proxy DIR] v0.1.0")
	}
	if err := run(version, *proxy); err != nil {
		log.Fatal(err)
	}
}

func run(version, proxy string) error {
	tree, err := os.MkdirTemp("", "tag")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tree)
	if proxy == "" {
		proxy = filepath.Join(tree, "proxy")
	}
	if proxy, err = filepath.Abs(proxy); err != nil {
		return err
	}
	r := releaser{version: version, proxy: proxy, tree: filepath.Join(tree, "hark")}
	if _, err := r.command(".", "git", "worktree", "add", "--detach", r.tree); err != nil {
		return err
	}
	defer r.command(".", "git", "worktree", "remove", "--force", r.tree)
	if r.env, err = r.environment(filepath.Join(tree, "modules")); err != nil {
		return err
	}
	for _, folder := range folders {
		if err := r.release(folder); err != nil {
			return fmt.Errorf("%s: %w", folder, err)
		}
	}
	if _, err := r.command(r.tree, "git", "add", "--all"); err != nil {
		return err
	}
	if _, err := r.command(r.tree, "git", "commit", "--message", "release "+version); err != nil {
		return err
	}
	for _, folder := range folders {
		tag := strings.TrimPrefix(folder+"/", "./") + version
		if _, err := r.command(r.tree, "git", "tag", tag); err != nil {
			return err
		}
		log.Print("tagged ", tag)
	}
	return nil
}

type releaser struct {
	version string
	proxy   string // folder that serves the modules as a GOPROXY does
	tree    string // work tree of the commit that is tagged
	env     []string
}

// environment keeps modules of this version out of the user's module cache,
// because they may change until they are pushed. All other modules come from that
// cache.
func (r *releaser) environment(cache string) ([]string, error) {
	out, err := r.command(".", "go", "env", "-json", "GOMODCACHE", "GOPROXY")
	if err != nil {
		return nil, err
	}
	var user struct{ GOMODCACHE, GOPROXY string }
	if err := json.Unmarshal(out, &user); err != nil {
		return nil, err
	}
	return []string{
		"GOWORK=off", "GOFLAGS=-modcacherw", "GONOSUMDB=" + root + "," + root + "/*", "GOMODCACHE=" + cache,
		"GOPROXY=file://" + r.proxy + ",file://" + filepath.Join(user.GOMODCACHE, "cache", "download") + "," + user.GOPROXY,
	}, nil
}

// release writes the released go.mod of a module, and adds the module to the
// proxy.
func (r *releaser) release(folder string) error {
	dir := filepath.Join(r.tree, folder)
	out, err := r.command(dir, "go", "mod", "edit", "-json")
	if err != nil {
		return err
	}
	var file struct {
		Require []struct{ Path string }
		Replace []struct{ Old struct{ Path string } }
	}
	if err := json.Unmarshal(out, &file); err != nil {
		return err
	}
	edit := []string{"mod", "edit"}
	for _, replaced := range file.Replace {
		edit = append(edit, "-dropreplace="+replaced.Old.Path)
	}
	for _, required := range file.Require {
		if required.Path == root || strings.HasPrefix(required.Path, root+"/") {
			edit = append(edit, "-require="+required.Path+"@"+r.version)
		}
	}
	if len(edit) > 2 {
		if _, err := r.command(dir, "go", edit...); err != nil {
			return err
		}
		if _, err := r.command(dir, "go", "mod", "tidy"); err != nil {
			return err
		}
	}
	if folder != "." { // a module's archive needs a licence of its own
		licence, err := os.ReadFile(filepath.Join(r.tree, "LICENSE"))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, "LICENSE"), licence, 0o644); err != nil {
			return err
		}
	}
	return r.publish(module.Version{Path: path.Join(root, folder), Version: r.version}, dir)
}

// publish adds a module to the proxy.
func (r *releaser) publish(m module.Version, dir string) error {
	folder := filepath.Join(r.proxy, filepath.FromSlash(m.Path), "@v")
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	gomod, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		return err
	}
	archive, err := os.Create(filepath.Join(folder, m.Version+".zip"))
	if err != nil {
		return err
	}
	return errors.Join(
		zip.CreateFromDir(archive, m, dir), archive.Close(),
		os.WriteFile(filepath.Join(folder, m.Version+".mod"), gomod, 0o644),
		os.WriteFile(filepath.Join(folder, m.Version+".info"), []byte(`{"Version":"`+m.Version+`"}`), 0o644),
		os.WriteFile(filepath.Join(folder, "list"), []byte(m.Version+"\n"), 0o644),
	)
}

// command runs a command in a folder and returns its output.
func (r *releaser) command(dir, name string, args ...string) ([]byte, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, slices.Concat(os.Environ(), r.env)
	out, err := cmd.Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, exit.Stderr)
	}
	return out, err
}
