package connection

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// This file keeps credentials out of the errors about a configuration. Whether a
// path is really the contents of a file can only be guessed, so the guess never
// rejects a configuration. It only replaces an error that has occurred anyway.

// ErrContents says what is wrong with a path that an error leaves out. Its text is
// repeated in the tool's text.ConfigPlaces.
var ErrContents = errors.New("must be the path of a file, but looks like its contents")

var (
	// documentMark matches YAML, JSON and other text of several lines, but no list of
	// paths with a stray space or newline.
	documentMark = regexp.MustCompile(`(: |\n)[^/~.\n]|":`)

	// contentsStart matches the first word of a PEM block, a JWT, other long text in
	// base64, or a kubeconfig's entries. Unlike documentMark, it is safe to use on a
	// whole message. The capital letter spares hexadecimal hashes in paths. It takes
	// 75 characters, because a folder of testing.T.TempDir has up to 74, and a line of
	// wrapped base64 has 76.
	contentsStart = regexp.MustCompile(
		`[^ ]*(-----BEGIN|eyJ\w{16}|[A-Z][A-Za-z0-9+\n]{74}|(clusters|users)"?:\s*[-[])`)

	// A password may have any character, so the login ends at the last @.
	addressLogin = regexp.MustCompile(`(?s)^(\w+://)?.*@`)
	addressQuery = regexp.MustCompile(`(?s)([?#]).+`)
)

// IsContents reports whether a path, or a list of paths, names no file and looks
// like the contents of one.
func IsContents(path string) bool {
	_, err := os.Stat(path)
	return err != nil && (documentMark.MatchString(path) || contentsStart.MatchString(path))
}

// RedactLoadError is like RedactContents, for an error of client-go's loader.
// kubeconfig is the path that the loader was given, or "".
func RedactLoadError(err error, kubeconfig string) error {
	if IsContents(kubeconfig) {
		return fmt.Errorf("kubeconfig (%w)", ErrContents)
	}
	if kubeconfig != "" {
		return RedactContents(err)
	}

	// client-go splits the variable at each colon. It ignores a part that names no
	// file, unless the part is too long for a file name. Its error then quotes it.
	variable := os.Getenv("KUBECONFIG")
	isQuoted := func(part string) bool { return strings.Contains(err.Error(), `"`+part+`"`) }
	if IsContents(variable) && slices.ContainsFunc(filepath.SplitList(variable), isQuoted) {
		return fmt.Errorf("$KUBECONFIG (%w)", ErrContents)
	}
	return RedactContents(err)
}

// RedactContents returns err, unless that quotes a key or token. It then keeps only
// the text before that, and wraps ErrContents if the credential was taken for a path.
func RedactContents(err error) error {
	message := err.Error()
	at := contentsStart.FindStringIndex(message)
	if at == nil {
		return err
	}

	// client-go does not always wrap the fs.PathError, so only its text is left.
	redacted := message[:at[0]] + "REDACTED"
	if strings.Contains(message, "open ") {
		return fmt.Errorf("%s (%w)", redacted, ErrContents)
	}
	return errors.New(redacted)
}

// RedactAddress hides the login, query and fragment of an address as a user has
// typed it. Unlike RedactURL, it needs neither a scheme nor a valid URL.
func RedactAddress(address string) string {
	address = addressLogin.ReplaceAllString(address, "${1}REDACTED@")
	return addressQuery.ReplaceAllString(address, "${1}REDACTED")
}
