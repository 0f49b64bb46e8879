package hook

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/testing/must"
)

func TestRedactor_hidesTheSecretsOfOptionalRelations(t *testing.T) {
	const password = "correct-horse-battery"
	secret := map[string]any{
		"apiVersion": "v1", "kind": "Secret",
		"data": map[string]any{"password": base64.StdEncoding.EncodeToString([]byte(password))},
	}
	r := &Request{Optional: map[string]map[string][]json.RawMessage{"owned": {"secrets": {must.Get(Encode(secret))}}}}

	if text := r.newRedactor().text("cannot log in with " + password); strings.Contains(text, password) {
		t.Errorf("the password is not hidden in %q", text)
	}
}
