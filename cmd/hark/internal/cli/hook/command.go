package hook

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Command is a program and its arguments, with placeholders.
type Command struct {
	// Path of the program.
	Path string
	// Args may contain {namespace}, {name} and {kind}.
	Args []string
	// Env is the environment, to which the variables of the request are added.
	Env []string
}

// HasPlaceholders reports whether the arguments depend on the object.
func (c Command) HasPlaceholders() bool {
	return slices.ContainsFunc(c.Args, func(arg string) bool { return hasKeyPlaceholder(arg) || strings.Contains(arg, "{kind}") })
}

func hasKeyPlaceholder(arg string) bool {
	return strings.Contains(arg, "{namespace}") || strings.Contains(arg, "{name}")
}

// interpreters are programs that take code as an argument. code lists the short
// options that are followed by code, and value the other options that take a value.
var interpreters = map[string]struct{ code, value string }{
	"sh": shell, "bash": shell, "dash": shell, "ash": shell, "ksh": shell, "mksh": shell, "zsh": shell, "fish": shell,
	"python": {"c", "WX"}, "perl": {"eE", "I"}, "ruby": {"e", "rIC"}, "node": {"ep", "rC"}, "php": {"r", "dc"},
}

var shell = struct{ code, value string }{"c", "oO"}

// longCode are the long options for code.
var longCode = []string{"--eval", "--print", "--command"}

// CodeWithName returns an argument that an interpreter runs as code and that
// contains {name} or {namespace}, as in sh -c 'echo {name}'. Otherwise it returns
// "". Such an argument is dangerous, because the interpreter would run the
// object's name as code.
func (c Command) CodeWithName() string {
	words := append([]string{c.Path}, c.Args...)
	for i, word := range words { // the first one may be env, sudo or timeout
		if options, ok := interpreters[unversionedProgramName(word)]; ok {
			if code := inlineScriptArg(words[i+1:], options.code, options.value); hasKeyPlaceholder(code) {
				return code
			}
		}
	}
	return ""
}

// inlineScriptArg returns the code among the arguments of an interpreter, or "". The code
// is within an option for code, or is the first argument after it that is no
// option.
func inlineScriptArg(args []string, letters, valued string) string {
	takesCode := false
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case !strings.HasPrefix(arg, "-"):
			if takesCode {
				return arg
			}
			return "" // a script; what follows is for it
		case strings.HasPrefix(arg, "--"):
			if option, _, _ := strings.Cut(arg, "="); slices.Contains(longCode, option) {
				takesCode = true
				if hasKeyPlaceholder(arg) {
					return arg
				}
			}
			continue
		case strings.ContainsAny(arg, letters):
			takesCode = true
			if hasKeyPlaceholder(arg) {
				return arg
			}
		}
		if strings.ContainsAny(arg[len(arg)-1:], valued) { // as in -euo pipefail
			i++
		}
	}
	return ""
}

// clients and wrappers are programs whose name does not say what they do.
var (
	clients  = []string{"kubectl", "oc", "helm", "curl", "jq", "echo"}
	wrappers = []string{"env", "sudo", "timeout", "nice", "xargs", "make", "go", "uv", "npx", "deno", "bun", "java", "pwsh"}
)

// scriptPath matches a path with a directory or an extension.
var scriptPath = regexp.MustCompile(`^[\pL\w:./\\-]*[./\\]\pL[\pL\w.-]*$`)

// ProgramName returns the file name of the program, or of the script that it runs. named is false if
// only the arguments say what the command does, as with kubectl and sh -c.
func (c Command) ProgramName() (name string, named bool) {
	name = filepath.Base(c.Path)
	program := unversionedProgramName(name)
	options, interprets := interpreters[program]
	if !interprets && !slices.Contains(wrappers, program) {
		return name, !slices.Contains(clients, program)
	}
	if inlineScriptArg(c.Args, options.code, options.value) != "" {
		return name, false
	}
	for i, arg := range c.Args {
		_, interprets := interpreters[unversionedProgramName(arg)]
		if interprets || slices.Contains(clients, arg) || !strings.HasPrefix(arg, "-") && scriptPath.MatchString(arg) {
			return Command{Path: arg, Args: c.Args[i+1:]}.ProgramName()
		}
	}
	return name, false
}

// unversionedProgramName returns the name of a program without its version: python for /bin/python3.12.
func unversionedProgramName(path string) string {
	return strings.TrimRight(strings.TrimSuffix(filepath.Base(path), ".exe"), "0123456789.")
}

// ArgsFor returns the arguments for one object. Placeholders within an inserted value
// are not replaced. For returns a *ParkError if a value would turn an argument
// into an option.
func (c Command) ArgsFor(k Key) ([]string, error) {
	replacer := strings.NewReplacer("{namespace}", k.Namespace, "{name}", k.Name, "{kind}", k.Kind)
	args := make([]string, len(c.Args))
	for i, arg := range c.Args {
		args[i] = replacer.Replace(arg)
		if strings.HasPrefix(args[i], "-") && !strings.HasPrefix(arg, "-") && !slices.Contains(c.Args[:i], "--") {
			return nil, &ParkError{Reason: fmt.Sprintf("%s would take %q for an option: write -- before %s",
				filepath.Base(c.Path), args[i], arg)}
		}
	}
	return args, nil
}
