package runner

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

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// If the program of "hark run" cannot be started, it would fail for every
// object, with a system error that explains little. The checks in this file
// find the common mistakes before the first run, and say how to correct them.

// NoProgramError is the error of a command line without "-- CMD".
func NoProgramError(env *cmdutil.Env, cmd *cobra.Command) error {
	try, _ := SuggestDashes(env, cmd)
	return cmdutil.UsageError(env.Say(text.NoProgram), try)
}

// SuggestDashes returns the typed command with "--" before the first word that
// looks like a program. If there is none, found is false, and the line ends
// with an example. If the command may hold a credential, line is the usage line.
func SuggestDashes(env *cmdutil.Env, cmd *cobra.Command) (line string, found bool) {
	typed := env.Arguments
	program := []string{"./script.sh"}
	if i := slices.Index(typed, "--"); i >= 0 {
		typed = typed[:i]
	}

	words := cmd.Flags().Args()
	if len(words) == 0 {
		// The type is missing too, so suggest one.
		typed = append(slices.Clip(typed), "pods")
	}

	// The first word is the type, even if a program has the same name.
	for i, word := range words {
		if i > 0 && isProgram(word) {
			at := slices.Index(typed, word)
			program = typed[at:]
			typed = typed[:at]
			found = true
			break
		}
	}

	if connect.MayHoldCredential(cmd.Flags()) {
		return cmd.UseLine(), found
	}
	return env.CommandLine(slices.Concat(typed, []string{"--"}, program)), found
}

// isProgram reports whether a word is more likely a program than the name of an
// object, because it is executable or is written as a path.
func isProgram(word string) bool {
	isRelativePath := strings.HasPrefix(word, "./") || strings.HasPrefix(word, "../")
	return IsExecutable(word) || isRelativePath || filepath.IsAbs(word)
}

// IsExecutable reports whether a word names an executable file, directly or in
// PATH.
func IsExecutable(word string) bool {
	_, err := exec.LookPath(word)
	return err == nil
}

// checkProgram finds the program to run, and rejects one that cannot be started.
func checkProgram(
	env *cmdutil.Env, cmd *cobra.Command, f *Flags, program []string,
) (hook.Command, error) {
	command := hook.Command{Path: program[0], Args: program[1:], Env: os.Environ()}
	if err := CheckPlaceholders(env, cmd, f, command); err != nil {
		return command, err
	}

	path, err := exec.LookPath(program[0])
	if err != nil {
		return command, cmdutil.NewFailure(err.Error(), programAdvice(env, command), err)
	}
	command.Path = path

	if err := checkScript(env, path); err != nil {
		return command, err
	}
	if f.DryRun {
		return command, nil
	}
	return command, checkTempDir(env)
}

// checkTempDir fails if no temporary directory can be created. The program
// needs one for its answers: see HARK_RESULT in package hook.
func checkTempDir(env *cmdutil.Env) error {
	dir, err := process.TempDir()
	if err != nil {
		return cmdutil.NewFailure(err.Error(),
			env.Say(text.TryWritableTempDir, "folder", os.TempDir(), "command", env.CommandPath), err)
	}
	return process.RemoveTempDir(dir)
}

// CheckPlaceholders rejects placeholders such as {name} in two places. With
// --stream they cannot be filled in, because one process serves many objects.
// And in code, as in sh -c 'echo {name}', the object's name would be executed.
func CheckPlaceholders(env *cmdutil.Env, cmd *cobra.Command, f *Flags, command hook.Command) error {
	if f.stream && command.HasPlaceholders() {
		return cmdutil.UsageError(env.Say(text.StreamPlaceholders), env.TryHelp(cmd))
	}
	if code := command.CodeWithName(); code != "" {
		message := env.Say(text.NameInCode, "code", code)
		return cmdutil.UsageError(message, env.Say(text.TryNameVariable))
	}
	return nil
}

// programAdvice returns advice for a program that was not found.
func programAdvice(env *cmdutil.Env, command hook.Command) string {
	name := command.Path

	// The file exists, so it lacks either a leading "./" or the permission to
	// be executed.
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
		if filepath.Base(name) == name {
			return env.Say(text.TryProgramHere,
				"file", console.Quote("."+string(filepath.Separator)+name))
		}
		return env.Say(text.TryExecutable, "file", console.Quote(name))
	}

	// The user may have put a whole command line in quotes.
	words := strings.Fields(name)
	if len(words) > 1 && len(command.Args) == 0 {
		if IsExecutable(words[0]) {
			message := text.TryShell
			if (hook.Command{Args: words}).HasPlaceholders() {
				// CheckPlaceholders would reject {name} in the code for a shell.
				message = text.TryUnquoted
			}
			return env.Say(message, "words", name, "quoted", console.Quote(name))
		}
	}

	if name != "" && !strings.ContainsRune(name, filepath.Separator) {
		return env.Say(text.TryProgramPath, "file", console.Quote(name))
	}
	return env.Say(text.TryListFile, "file", console.Quote(name))
}

// checkScript rejects a text file that the system cannot start because of its
// first line.
func checkScript(env *cmdutil.Env, path string) error {
	// A binary needs no "#!" line. A file that cannot be read may still be
	// executable, so it passes too.
	start, isText := readTextStart(path)
	if !isText {
		return nil
	}

	name := console.Quote(path)
	start, hasByteOrderMark := bytes.CutPrefix(start, []byte("\ufeff"))
	first, _, _ := strings.Cut(string(start), "\n")
	interpreter, isScript := strings.CutPrefix(first, "#!")
	words := strings.Fields(interpreter)
	hasInterpreter := isScript && len(words) > 0
	switch {
	case runtime.GOOS == "windows" && hasInterpreter:
		words[0] = filepath.Base(words[0])
		program := strings.TrimPrefix(strings.Join(words, " "), "env ")
		return cmdutil.NewFailure(env.Say(text.ShebangOnWindows, "file", name),
			env.Say(text.TryNamedInterpreter, "program", program, "file", name), nil)
	case runtime.GOOS == "windows":
		// A batch file needs no such line.
		return nil
	case !hasInterpreter:
		return cmdutil.NewFailure(env.Say(text.NoShebang, "file", name),
			env.Say(text.TryInterpreter, "file", name), nil)
	case strings.HasSuffix(first, "\r"):
		return cmdutil.NewFailure(env.Say(text.WindowsLineEnds, "file", name),
			env.Say(text.TryUnixLineEnds, "file", name), nil)
	case hasByteOrderMark:
		return cmdutil.NewFailure(env.Say(text.ByteOrderMark, "file", name),
			env.Say(text.TryNoByteOrderMark, "file", name), nil)
	}
	return checkInterpreter(env, name, words)
}

// sniffLen is the number of bytes that readTextStart reads.
const sniffLen = 512

// readTextStart returns the beginning of a file. isText is false if that cannot
// be read, or contains a zero byte.
func readTextStart(path string) (start []byte, isText bool) {
	file, err := os.Open(path)
	if err != nil {
		return nil, false
	}
	defer func() { _ = file.Close() }()

	start, err = io.ReadAll(io.LimitReader(file, sniffLen))
	return start, err == nil && bytes.IndexByte(start, 0) < 0
}

// checkInterpreter fails if the interpreter of a script does not exist. name is
// the script's quoted path, for the message. words holds the words after its
// "#!", of which there is at least one.
func checkInterpreter(env *cmdutil.Env, name string, words []string) error {
	if _, err := os.Stat(words[0]); err != nil {
		message := env.Say(text.MissingInterpreter, "file", name, "program", words[0])
		return cmdutil.NewFailure(message,
			env.Say(text.TryEnvShebang, "program", filepath.Base(words[0])), nil)
	}

	// With "#!/usr/bin/env python3", the real interpreter is the second word. A
	// line with options or further words is not checked.
	usesEnv := len(words) == 2 && filepath.Base(words[0]) == "env" && words[1][0] != '-'
	if usesEnv {
		if _, err := exec.LookPath(words[1]); err != nil {
			message := env.Say(text.MissingInterpreter, "file", name, "program", words[1])
			hint := env.Say(text.TryInstallInterpreter, "program", words[1])
			return cmdutil.NewFailure(message, hint, nil)
		}
	}
	return nil
}
