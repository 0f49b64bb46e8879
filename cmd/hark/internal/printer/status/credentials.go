package status

import (
	"regexp"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/display/redact"
)

// Some operators publish a credential in the status of a custom resource, and
// the user of a plain "hark watch" has not asked to see it. The rules in this
// file can only guess, so they err towards hiding: --diff still shows the field.

var (
	// credentialWords suggest a credential anywhere in a name.
	credentialWords = []string{
		"auth", "bearer", "connectionstring", "connstr", "cookie", "cred", "dsn", "hmac", "jwt",
		"key", "login", "mnemonic", "pass", "private", "psk", "pwd", "pwhash", "salt", "secret",
		"sessionid", "signature", "token",
	}
	// credentialSuffixes count only at the end of a name, because they also occur
	// in names such as mapping, backupWindow and snapshotProgress.
	credentialSuffixes = []string{"otp", "pin", "pw", "session"}

	// harmlessWords removes common words that merely contain a credential word.
	harmlessWords = strings.NewReplacer("secretname", " ", "passed", " ", "passing", " ", "privateip", " ")
	separators    = strings.NewReplacer("_", "", "-", "", ".", "")
)

// suggestsCredential reports whether a name may be that of a credential. Case
// and separators do not matter.
func suggestsCredential(name string) bool {
	name = harmlessWords.Replace(separators.Replace(strings.ToLower(name)))

	contains := func(word string) bool { return strings.Contains(name, word) }
	endsWith := func(word string) bool { return strings.HasSuffix(name, word) }
	return slices.ContainsFunc(credentialWords, contains) ||
		slices.ContainsFunc(credentialSuffixes, endsWith)
}

// mayContainCredential reports whether a value may have a credential in it. It
// does not use url.Parse, which rejects many addresses of databases, and finds
// no URL within a sentence.
func mayContainCredential(value string) bool {
	// This is a login, as in redis://:password@host or user/password@host. An
	// email address has neither character before its @.
	if login, _, ok := strings.CutLast(value, "@"); ok && strings.ContainsAny(login, ":/") {
		return true
	}

	// The query of a URL may grant access under any name, such as sig or code.
	if _, query, _ := strings.Cut(value, "?"); strings.Contains(query, "=") {
		return true
	}

	// In settings such as "host=db password=a", each part but the last ends with
	// a name.
	parts := strings.Split(strings.ReplaceAll(value, ":", "="), "=")
	if slices.ContainsFunc(parts[:len(parts)-1], suggestsCredential) {
		return true
	}

	return strings.Contains(strings.ToLower(value), "bearer ")
}

// leadingReason matches several words in CamelCase, and the colon after them.
var leadingReason = regexp.MustCompile(`^([A-Z][a-z]+){2,}: `)

// phaseMayContainCredential is mayContainCredential for a phase or state, in which
// "WaitingForSecret: db" only looks like a setting.
func phaseMayContainCredential(phase string) bool {
	return mayContainCredential(leadingReason.ReplaceAllString(phase, ""))
}

// urlLogin matches "://user:password@", and captures what precedes the password.
// It stops at a slash, so that it spares https://registry:5000/image@digest.
var urlLogin = regexp.MustCompile(`(://[^\s/:]*:)[^\s/]+@`)

// redactURLPasswords is for a message that is too useful to be left out.
func redactURLPasswords(message string) string {
	return urlLogin.ReplaceAllString(message, "${1}"+redact.TextMask+"@")
}
