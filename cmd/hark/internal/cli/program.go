package cli

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// noProgram is the error of a command line without "-- CMD".
func (s *session) noProgram(cmd *cobra.Command) error {
	try, _ := s.withDashes(cmd)
	return usageError(s.say(text.NoProgram), try)
}

// withDashes returns the typed command with "--" before the program, and whether it has a program.
func (s *session) withDashes(cmd *cobra.Command) (line string, found bool) {
	typed, program := s.args, []string{"./script.sh"}
	if i := slices.Index(typed, "--"); i >= 0 {
		typed = typed[:i]
	}
	words := cmd.Flags().Args()
	if len(words) == 0 {
		typed = append(typed[:len(typed):len(typed)], "pods")
	}
	for i, word := range words {
		if i > 0 && isProgram(word) {
			at := slices.Index(typed, word)
			typed, program, found = typed[:at], typed[at:], true
			break
		}
	}
	return s.typed(slices.Concat(typed, []string{"--"}, program)), found
}

// typed returns a command line with these arguments, for a shell.
func (s *session) typed(args []string) string {
	line := s.command
	for _, word := range args {
		line += " " + shellWord(word)
	}
	return line
}

// isProgram reports whether a word can only be a program or a path, and no object's name.
func isProgram(word string) bool {
	return isExecutable(word) || strings.HasPrefix(word, "./") || strings.HasPrefix(word, "../") || filepath.IsAbs(word)
}

func isExecutable(word string) bool {
	_, err := exec.LookPath(word)
	return err == nil
}

// checkProgram finds the program to run, and rejects one that cannot be started.
func (s *session) checkProgram(cmd *cobra.Command, f *runFlags, program []string) (hook.Command, error) {
	command := hook.Command{Path: program[0], Args: program[1:], Env: append(os.Environ(), "HARK_FIELD_MANAGER="+f.fieldManager)}
	if err := s.checkPlaceholders(cmd, f, command); err != nil {
		return command, err
	}
	path, err := exec.LookPath(program[0])
	if err != nil {
		return command, newFailure(err.Error(), s.tryProgram(command), err)
	}
	command.Path = path
	return command, s.checkScript(path)
}

// checkPlaceholders rejects placeholders where they cannot be filled, or are dangerous.
func (s *session) checkPlaceholders(cmd *cobra.Command, f *runFlags, command hook.Command) error {
	if f.stream && command.HasPlaceholders() {
		return usageError(s.say(text.StreamPlaceholders), s.tryHelp(cmd))
	}
	if code := command.CodeWithName(); code != "" {
		return usageError(s.say(text.NameInCode, "code", code), s.say(text.TryVariable))
	}
	return nil
}

// tryProgram returns advice for a program that was not found.
func (s *session) tryProgram(command hook.Command) string {
	name := command.Path
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
		if filepath.Base(name) == name {
			return s.say(text.TryProgramHere, "file", shellWord("."+string(filepath.Separator)+name))
		}
		return s.say(text.TryExecutable, "file", shellWord(name))
	}
	words := strings.Fields(name)
	if len(words) > 1 && len(command.Args) == 0 {
		if _, err := exec.LookPath(words[0]); err == nil { // a whole command line in quotes
			said := text.TryShell
			if (hook.Command{Args: words}).HasPlaceholders() {
				said = text.TryUnquoted
			}
			return s.say(said, "words", name, "quoted", shellWord(name))
		}
	}
	if name != "" && !strings.ContainsRune(name, filepath.Separator) {
		return s.say(text.TryProgramPath, "file", shellWord(name))
	}
	return s.say(text.TryFile, "file", shellWord(name))
}

// checkScript rejects a script that the system cannot start.
func (s *session) checkScript(path string) error {
	file, err := os.Open(path)
	if err != nil || runtime.GOOS == "windows" {
		return nil // a program need not be readable
	}
	defer func() { _ = file.Close() }()
	begin, err := io.ReadAll(io.LimitReader(file, 512))
	if err != nil || bytes.IndexByte(begin, 0) >= 0 {
		return nil // no text
	}
	name := shellWord(path)
	begin, marked := bytes.CutPrefix(begin, []byte("\ufeff"))
	first, _, _ := strings.Cut(string(begin), "\n")
	interpreter, isScript := strings.CutPrefix(first, "#!")
	words := strings.Fields(interpreter)
	switch {
	case !isScript || len(words) == 0:
		return newFailure(s.say(text.NoInterpreter, "file", name), s.say(text.TryInterpreter, "file", name), nil)
	case strings.HasSuffix(first, "\r"):
		return newFailure(s.say(text.WindowsLineEnds, "file", name), s.say(text.TryUnixLineEnds, "file", name), nil)
	case marked:
		return newFailure(s.say(text.ByteOrderMark, "file", name), s.say(text.TryNoByteOrderMark, "file", name), nil)
	}
	if _, err := os.Stat(words[0]); err != nil {
		return newFailure(s.say(text.MissingInterpreter, "file", name, "program", words[0]),
			s.say(text.TryOtherInterpreter, "program", filepath.Base(words[0])), nil)
	}
	if len(words) == 2 && filepath.Base(words[0]) == "env" && words[1][0] != '-' {
		if _, err := exec.LookPath(words[1]); err != nil {
			return newFailure(s.say(text.MissingInterpreter, "file", name, "program", words[1]), s.say(text.TryInstall, "program", words[1]), nil)
		}
	}
	return nil
}
