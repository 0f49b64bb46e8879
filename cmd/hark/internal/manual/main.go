// Command manual writes hark's man pages and completion scripts for a release.
//
//	go run ./cmd/hark/internal/manual FOLDER
package main

import (
	"log"
	"os"
	"path/filepath"

	"github.com/spf13/cobra/doc"

	"github.com/gocampus/hark/cmd/hark/internal/cli"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: manual FOLDER")
	}
	if err := write(os.Args[1]); err != nil {
		log.Fatal("manual: ", err)
	}
}

// write fills the folders man and completion below dir.
func write(dir string) error {
	pages, scripts := filepath.Join(dir, "man"), filepath.Join(dir, "completion")
	for _, folder := range []string{pages, scripts} {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			return err
		}
	}
	if err := doc.GenManTree(cli.CommandForManual(), &doc.GenManHeader{Source: "hark", Manual: "Hark"}, pages); err != nil {
		return err
	}
	for _, shell := range []struct{ name, file string }{
		{"bash", "hark.bash"}, {"zsh", "_hark"}, {"fish", "hark.fish"}, {"powershell", "hark.ps1"},
	} {
		script, err := cli.CompletionScript(shell.name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(scripts, shell.file), script, 0o644); err != nil {
			return err
		}
	}
	return nil
}
