package repository

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// shownCode finds the code that each type of file shows to a reader. In Go, that
	// is the code blocks of comments, and the examples of the tool's help.
	shownCode = map[string]*regexp.Regexp{
		".md": regexp.MustCompile("(?m)(?s:```.*?```)|^    .*|`[^`\n]+`"),
		".go": regexp.MustCompile(`(?m)^//\t.*|^\{command\} .*`),
	}
	// shellCommand includes the lines that continue a command.
	shellCommand = regexp.MustCompile("(?m)^[`/$ \t]*" +
		`(cd|curl|docker|eval|export|git|go|hark|kubectl|make|mkdir|source|\{command\}|` +
		`(bin|\.ci|\.)/\S+|[A-Z_]+=\S*) (.*\\\n)*.*`)

	singleQuoted = regexp.MustCompile(`'[^']*'`)
	doubleQuoted = regexp.MustCompile(`"[^"]*"`)
)

// breaksInZsh reports whether the default shell of macOS misreads a pasted command.
// It passes a comment on as arguments, and fails if a pattern matches no file. Even
// within double quotes, "!" refers to its history.
func breaksInZsh(command string) bool {
	expanded := singleQuoted.ReplaceAllString(command, "")
	bare := doubleQuoted.ReplaceAllString(expanded, "")
	return strings.Contains(bare, " #") || strings.ContainsAny(bare, "?*[") || strings.Contains(expanded, "!")
}

func TestDocs_showOnlyCommandsThatCanBePastedIntoZsh(t *testing.T) {
	enterRoot(t)
	found := 0
	must(t, walkSources(".", func(file string, _ fs.DirEntry, err error) error {
		pattern := shownCode[filepath.Ext(file)]
		if err != nil || pattern == nil {
			return err
		}

		code := strings.Join(pattern.FindAllString(readFile(t, file), -1), "\n")
		for _, command := range shellCommand.FindAllString(code, -1) {
			found++
			if breaksInZsh(command) {
				t.Errorf("%s: add single quotes, or move the comment into the text: %s", file, command)
			}
		}
		return nil
	}))

	if found == 0 {
		t.Error("no commands were found")
	}
}
