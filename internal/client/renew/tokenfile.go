package renew

import (
	"strings"
	"sync/atomic"
)

// tokenFile recognizes the Authorization headers that client-go makes from a token
// file. They change whenever the token is rotated. It is safe for concurrent use.
type tokenFile struct {
	path string                            // "" if the configuration has no token file
	read func(path string) ([]byte, error) // os.ReadFile, except in tests

	// lastHeader is the last header that has matched the file. client-go goes on
	// sending it for up to a minute after a rotation, and for as long as the file
	// cannot be read. It also saves reading the file for each request.
	lastHeader atomic.Value
}

// recognize returns true if a header has the token of the file, and then
// remembers it.
func (f *tokenFile) recognize(header string) bool {
	if f.path == "" {
		return false
	}
	if header == f.lastHeader.Load() {
		return true
	}

	// client-go takes no token from an unreadable or empty file either.
	content, err := f.read(f.path)
	token := strings.TrimSpace(string(content))
	if err != nil || token == "" {
		return false
	}
	if header != "Bearer "+token {
		return false
	}

	f.lastHeader.Store(header)
	return true
}
