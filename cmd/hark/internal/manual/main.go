// Command manual writes hark's man pages and completion scripts for a release.
//
//	go run ./cmd/hark/internal/manual FOLDER
package main

import (
	"errors"
	"log"
	"os"
	"path/filepath"

	"github.com/spf13/cobra/doc"

	"github.com/gocampus/hark/cmd/hark/internal/root"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: manual FOLDER")
	}
	if err := writeManualAndCompletions(os.Args[1]); err != nil {
		log.Fatal("manual: ", err)
	}
}

// writeManualAndCompletions fills the folders man and completion below dir.
func writeManualAndCompletions(dir string) error {
	pages, scripts := filepath.Join(dir, "man"), filepath.Join(dir, "completion")
	for _, folder := range []string{pages, scripts} {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			return err
		}
	}

	const withDescriptions = true
	command := root.CommandForManual()
	return errors.Join(
		doc.GenManTree(command, &doc.GenManHeader{Source: "hark", Manual: "Hark"}, pages),
		command.GenBashCompletionFileV2(filepath.Join(scripts, "hark.bash"), withDescriptions),
		command.GenZshCompletionFile(filepath.Join(scripts, "_hark")),
		command.GenFishCompletionFile(filepath.Join(scripts, "hark.fish"), withDescriptions),
		command.GenPowerShellCompletionFileWithDesc(filepath.Join(scripts, "hark.ps1")),
	)
}
