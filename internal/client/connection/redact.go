package connection

import (
	"errors"
	"fmt"
	"os"
	"regexp"
)

// This file keeps credentials out of the errors about a configuration. Whether a
// path is really the contents of a file can only be guessed, so the guess changes
// nothing but the words of an error that has occurred anyway.

// ErrContents takes the place of a path in an error. The tool translates its text.
var ErrContents = errors.New("must be the path of a file, but looks like its contents")

var (
	// documentMark matches YAML, JSON, and any other text of several lines.
	documentMark = regexp.MustCompile(`: |":|\n.`)

	// contentsStart matches the first word of a PEM block, of a token or other text
	// in base64, or of a kubeconfig's entries. Unlike documentMark, it is safe to use
	// on a whole message. A SHA-256 in a path has only 64 digits.
	contentsStart = regexp.MustCompile(`[^ ]*(-----BEGIN|[A-Za-z0-9+\n]{66}|(clusters|users)"?:\s*[-[])`)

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
	name := "kubeconfig"
	if kubeconfig == "" {
		name = "$KUBECONFIG"
		kubeconfig = os.Getenv("KUBECONFIG")
	}

	// client-go splits the variable at each colon, and may quote any of the parts.
	if IsContents(kubeconfig) {
		return fmt.Errorf("%s (%w)", name, ErrContents)
	}
	return RedactContents(err)
}

// RedactContents returns err, unless that quotes a key or token that was given in
// place of its path. It then keeps only the text before that, which names the
// setting, and wraps ErrContents instead of err.
func RedactContents(err error) error {
	message := err.Error()
	if at := contentsStart.FindStringIndex(message); at != nil {
		return fmt.Errorf("%s(%w)", message[:at[0]], ErrContents)
	}
	return err
}

// RedactAddress hides the login, query and fragment of an address as a user has
// typed it. Unlike RedactURL, it needs neither a scheme nor a valid URL.
func RedactAddress(address string) string {
	address = addressLogin.ReplaceAllString(address, "${1}REDACTED@")
	return addressQuery.ReplaceAllString(address, "${1}REDACTED")
}
