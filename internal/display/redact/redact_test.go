package redact

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	plain     = "hunter2hunter2"
	lastApply = "kubectl.kubernetes.io/last-applied-configuration"
)

var encoded = base64.StdEncoding.EncodeToString([]byte(plain))

func secret(password string) map[string]any {
	return map[string]any{
		"kind": "Secret",
		"type": "Opaque",
		"metadata": map[string]any{
			"name": "s",
			"annotations": map[string]any{
				lastApply:      `{"data":{"password":"` + password + `"}}`,
				"tool/applied": "H4sIAAAAAAAA/",
				"note":         "the password is " + plain,
				"other":        "checked by ops",
			},
		},
		"data":       map[string]any{"password": password, "user": "cm9vdA=="},
		"stringData": map[string]any{"token": plain},
	}
}

func TestSecret_hidesEveryValueAndEveryCopy(t *testing.T) {
	s := secret(encoded)
	Secret(s)

	want := map[string]any{
		"kind": "Secret",
		"type": "Opaque",
		"metadata": map[string]any{
			"name": "s",
			"annotations": map[string]any{
				lastApply: Mask, "tool/applied": Mask, "note": Mask, "other": Mask,
			},
		},
		"data":       map[string]any{"password": Mask, "user": Mask},
		"stringData": map[string]any{"token": Mask},
	}
	if d := cmp.Diff(want, s); d != "" {
		t.Errorf("Secret (-want +got):\n%s", d)
	}
}

func TestPair_marksDifferencesWithoutShowingThem(t *testing.T) {
	old, new := secret(encoded), secret(base64.StdEncoding.EncodeToString([]byte("another password")))
	new["data"].(map[string]any)["added"] = encoded
	Pair(old, new)

	for _, s := range []map[string]any{old, new} {
		if shown := fmt.Sprint(s); strings.Contains(shown, plain) || strings.Contains(shown, encoded) {
			t.Errorf("a value is shown: %s", shown)
		}
	}

	got := []any{
		old["data"].(map[string]any)["password"], new["data"].(map[string]any)["password"],
		new["data"].(map[string]any)["user"], new["data"].(map[string]any)["added"],
		new["metadata"].(map[string]any)["annotations"].(map[string]any)[lastApply],
	}
	if d := cmp.Diff([]any{Mask, MaskChanged, Mask, Mask, MaskChanged}, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}

	// Secret removes the marks before the newer version is printed.
	Secret(new)
	if shown := fmt.Sprint(new); strings.Contains(shown, MaskChanged) {
		t.Errorf("a mark is left: %s", shown)
	}
}

func TestPair_hidesCopiesOfTheOtherVersionsValues(t *testing.T) {
	of := func(value, annotation string) map[string]any {
		return map[string]any{
			"stringData": map[string]any{"password": value},
			"metadata":   map[string]any{"annotations": map[string]any{"note": "it is " + annotation}},
		}
	}

	old, new := of("first-value", "second-value"), of("second-value", "first-value")
	Pair(old, new)
	if shown := fmt.Sprint(old, new); strings.Contains(shown, "-value") {
		t.Errorf("a value is shown: %s", shown)
	}
}

func TestText_hidesTheValuesOfASecret(t *testing.T) {
	got := Text("login as admin with "+plain+" or "+encoded+" failed", secret(encoded))
	if strings.Contains(got, plain) || strings.Contains(got, encoded) || !strings.Contains(got, "failed") {
		t.Errorf("%q", got)
	}
}

func TestSecret_hidesValuesOfAnyShape(t *testing.T) {
	for _, odd := range []map[string]any{
		{"data": plain},
		{"data": []any{plain}},
		{"data": map[string]any{"a": map[string]any{"b": plain}}},
		{"stringData": map[string]any{"a": []any{plain}}},
		{
			"data":     map[string]any{"a": plain},
			"metadata": map[string]any{"annotations": map[string]any{"x": []any{plain}}},
		},
		{"metadata": map[string]any{"annotations": map[string]any{lastApply: plain}}},
	} {
		before := fmt.Sprint(odd)
		Secret(odd)
		if shown := fmt.Sprint(odd); strings.Contains(shown, plain) {
			t.Errorf("Secret(%s) shows %s", before, shown)
		}
	}

	// Missing objects and missing data must not cause a panic.
	Secret(nil)
	Pair(nil, map[string]any{"data": nil})
}

func TestApplies_holdsOnlyForSecretsOfTheCoreGroup(t *testing.T) {
	if !Applies("", "Secret") || Applies("example.com", "Secret") || Applies("", "ConfigMap") {
		t.Error("Applies is wrong")
	}
}

func TestText_hidesValuesInEachFormOfAnError(t *testing.T) {
	const pem = "-----BEGIN KEY-----\nMIIEvQIBADAN\nBgkqhkiG9w0B\n"
	s := map[string]any{"stringData": map[string]any{
		"short": "hunter",
		"long":  "hunter2hunter2",
		"key":   pem,
		"odd":   `pass"word\`,
	}}

	for _, text := range []string{
		"login with hunter2hunter2 failed",
		"login with hunter failed",
		"no key: " + pem,
		fmt.Sprintf("no key: %q", pem),
		"last line: BgkqhkiG9w0B",
		fmt.Sprintf("login with %q failed", `pass"word\`),
	} {
		got := Text(text, s)
		for _, leak := range []string{"hunter", "2", "MII", "Bgkq", "pass"} {
			if strings.Contains(got, leak) {
				t.Errorf("%q became %q, which has %q", text, got, leak)
			}
		}
	}
}
