package repository

import (
	"go/build"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/gocampus/hark"

// layers is the order of all packages. Each may import packages of earlier lines only. A name with
// "/..." also stands for the packages below it, which may import each other.
var layers = [][]string{
	// Small helpers and pure state machines.
	{"internal/support/chans", "internal/support/logs", "internal/support/opaque"},
	{"internal/support/positions", "internal/support/probes", "internal/support/sleep"},
	{"internal/election/lease", "internal/election/membership", "internal/scope", "internal/scope/placement"},
	{"internal/controller/expiring", "internal/informer/reflector/restore", "kube/internal/bounded"},
	{"internal/informer/loglimit"},
	{"internal/client/neterr", "internal/client/watcherr", "internal/display/...", "watch"},

	// The workqueue.
	{"internal/workqueue/stuck", "internal/support/resourcekey"},
	{"internal/workqueue"},
	{"workqueue"},

	// Stored objects, and the connection.
	{"internal/encoding/chunk", "internal/encoding/dedup"},
	{"internal/encoding/protobuf", "internal/encoding/wire"},
	{"internal/encoding/jsondecode"},
	{"internal/encoding/flat", "internal/encoding/view", "internal/writes"},
	{"internal/encoding/codec", "internal/client/gunzip", "internal/client/renew"},
	{"internal/informer/reflector/protocol", "internal/client/connection"},

	// The informer.
	{"internal/informer/delta", "internal/informer/store", "internal/informer/reflector"},
	{"internal/informer"},
	{"kube", "internal/informer/store/selectors"},
	{"internal/informer/listwatch", "internal/encoding/copies"},
	{"internal/factory", "internal/encoding/decoded"},
	{"informer", "internal/dropin"},
	{"internal/dropin/adapter"},
	{"clientgo"},
	{"clientgo/harkinformers/..."},

	// Observers, and the drop-in for controller-runtime. It lies below Hark's own
	// controller and elector, so that its users link neither.
	{"internal/telemetry/..."},
	{"observe", "internal/dash", "internal/reads"},
	{"observe/dash", "observe/metrics", "observe/tracing"},
	{"controllerruntime/harkctrl"},

	// The API server behind harktest and hark.NewCache.
	{"internal/apiserver/..."},

	// The controller.
	{"internal/election", "internal/controller/keystate", "internal/controller/report"},
	{"replicas", "internal/controller"},
	{"internal/controller/authorship", "internal/controller/finalizer"},
	{"internal/controller/cached", "internal/apply"},
	{"internal/manager"},
	{"."},

	// What is built on the library.
	{"harktest/...", "internal/support/podgen"},
	{"internal/testing/..."},
	{"cmd/...", "controllerruntime/...", "examples/...", "lessons/..."},
	{"suites/..."},
}

// optional are the packages of the library that may have dependencies beyond those
// of Kubernetes. A program links them only if it imports one of them itself.
var optional = []string{
	"internal/dash", "observe/dash", "observe/metrics", "observe/tracing", "controllerruntime/harkctrl",
}

// librariesForSpeed are the dependencies beyond those of Kubernetes that every program
// links, by the package that may import them. None has dependencies of its own.
var librariesForSpeed = map[string][]string{
	"internal/client/gunzip": {"github.com/klauspost/compress/gzip"},
	"internal/encoding/wire": {"github.com/klauspost/compress/s2"},
}

// librariesOfTheAPIServer are what internal/apiserver imports beyond Kubernetes. client-go
// requires both, and only a program that calls hark.NewCache links the server.
var librariesOfTheAPIServer = []string{"github.com/munnerz/goautoneg", "gopkg.in/evanphx/json-patch.v4"}

// plain are the packages that must not import Kubernetes' libraries, or the
// standard packages for the network, files and logs.
var plain = []string{
	"internal/encoding/dedup", "internal/encoding/wire", "watch",
	"internal/client/neterr", "internal/client/watcherr",
	"internal/informer/reflector/protocol", "internal/informer/delta", "internal/informer/store",
	"internal/informer/reflector", "internal/informer",
	"internal/scope", "internal/scope/placement", "internal/election/lease",
}

// layerOf returns the line and the entry of a package in layers, or -1.
func layerOf(dir string) (line int, entry string) {
	for line, entries := range layers {
		for _, entry := range entries {
			if tree, ok := strings.CutSuffix(entry, "..."); entry == dir ||
				ok && strings.HasPrefix(dir+"/", tree) {
				return line, entry
			}
		}
	}
	return -1, ""
}

func TestImports_followTheLayers(t *testing.T) {
	enterRoot(t)
	library, _ := layerOf(".")
	for dir, imports := range importsByPackage(t, ".") {
		line, entry := layerOf(dir)
		if line < 0 {
			t.Errorf("%s has no place in layers", dir)
			continue
		}

		isAlwaysLinked := line <= library && !slices.Contains(optional, dir)
		for _, imported := range imports {
			own, isOwn := strings.CutPrefix(imported, module)
			first, _, _ := strings.Cut(imported, "/")
			other, otherEntry := layerOf(filepath.ToSlash(filepath.Clean("." + own)))

			switch {
			case isOwn && (other >= line && otherEntry != entry ||
				slices.Contains(plain, dir) && otherEntry == "internal/workqueue"):
				t.Errorf("%s imports %s, which is not below it", dir, imported)
			case isOwn && isAlwaysLinked && slices.Contains(optional, otherEntry):
				t.Errorf("%s imports %s, which must stay optional", dir, imported)
			// Package apply passes none of its types to Kubernetes' code, so its version may differ.
			case strings.HasPrefix(imported, "sigs.k8s.io/structured-merge-diff/") && dir != "internal/apply":
				t.Errorf("%s imports %s, whose major version differs "+
					"between the supported versions of Kubernetes", dir, imported)
			case isOwn, strings.HasSuffix(imported, "/protowire"):
			case dir == "internal/support/logs" && imported == "github.com/go-logr/logr": // client-go links it anyway
			case slices.Contains(librariesForSpeed[dir], imported):
			case entry == "internal/apiserver/..." && slices.Contains(librariesOfTheAPIServer, imported):
			case slices.Contains(plain, dir) &&
				(strings.Contains(first, ".") || first == "net" || first == "log" || first == "os"):
				t.Errorf("%s imports %s, but must stay plain", dir, imported)
			case isAlwaysLinked && strings.Contains(first, ".") &&
				!strings.HasSuffix(first, "k8s.io") && first != "golang.org":
				t.Errorf("%s imports %s, for which every user of the library would pay", dir, imported)
			}
		}
	}
}

// importsByPackage returns the imports of the packages in a folder, without tests.
func importsByPackage(t *testing.T, root string) map[string][]string {
	all := map[string][]string{}
	must(t, walkSources(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}

		p, err := build.ImportDir(path, 0)
		if _, none := err.(*build.NoGoError); none {
			return nil
		}
		if err == nil && len(p.GoFiles) == 0 {
			return nil
		}
		all[path] = p.Imports
		return err
	}))
	return all
}
