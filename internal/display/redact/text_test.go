package redact_test

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/display/redact"
)

func secretWith(value string) map[string]any {
	return map[string]any{"data": map[string]any{"v": base64.StdEncoding.EncodeToString([]byte(value))}}
}

// printedValues pairs the value of a Secret with a form in which a program may
// print it, or a part of it.
var printedValues = map[string]struct{ value, printed string }{
	"query":          {"se cret+/=", "se+cret%2B%2F%3D"},
	"path":           {"se cret+/=", "se%20cret+/%3d"},
	"JSON":           {"secret&<\"/\t", `secret\u0026\u003c\"\/\t`},
	"JSON in ASCII":  {"密码😀", `\u5bc6\u7801\ud83d\ude00`},
	"quoted twice":   {`secret"&`, `secret\\\"\\u0026`},
	"binary":         {"secret\xff\x00", `secret\xff\x00`},
	"shell":          {`sec'ret\`, `sec'\''ret\`},
	"shlex":          {"sec'ret", `sec'"'"'ret`},
	"backslashes":    {"sec ret$", `sec\ ret\$`},
	"HTML":           {"secret<'", "secret&lt;&#39;"},
	"bytes":          {"secret", "115 101 99 114 101 116"},
	"hex":            {"secret", "736563726574"},
	"field of JSON":  {`{"auths":[{"password":"secret"}]}`, "secret"},
	"base64 in JSON": {`{"auth":"YW5uOnNlY3JldA=="}`, "secret"},
	"line":           {"one\nsecret\n", "secret"},
	"setting":        {"A=1\nPASSWORD='secret'\n", "secret"},
	"URL":            {"postgres://ann:secret@db/shop", "secret"},
	"beginning":      {strings.Repeat("secret", 100), strings.Repeat("secret", 16)},
}

func TestText_findsEncodedValuesAndTheirParts(t *testing.T) {
	for name, c := range printedValues {
		if got := redact.Text(`a%20\n (`+c.printed+") b", secretWith(c.value)); got != `a%20\n (REDACTED) b` {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestSecret_findsCopiesInLabels(t *testing.T) {
	for name, c := range printedValues {
		secret := withMetadata(c.value, "labels", map[string]any{"app": "website", "copy": c.printed})

		redact.Secret(secret)
		if got := fmt.Sprint(secret["metadata"]); got != "map[labels:map[app:website copy:(REDACTED)]]" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func FuzzText_hidesAQuotedValue(f *testing.F) {
	for _, c := range printedValues {
		f.Add(c.value, c.printed)
	}

	f.Fuzz(func(t *testing.T, value, rest string) {
		value = "(((" + value + ")))"
		if got := redact.Text(fmt.Sprintf("%q%s", value, rest), secretWith(value)); strings.HasPrefix(got, `"(`) {
			t.Errorf("%q is in %s", value, got)
		}
	})
}

// manyValues returns a Secret with values that differ only at their ends, and have all lengths.
func manyValues(n int) map[string]any {
	values := map[string]any{}
	for i := range n {
		values[fmt.Sprint(i)] = fmt.Sprint(strings.Repeat("a", 6+i%22), "-", i)
	}
	return map[string]any{"stringData": values}
}

func TestText_withholdsATextThatIsTooExpensiveToSearch(t *testing.T) {
	text := strings.Repeat(strings.Repeat("a", 50)+`\n%41+&amp;''`, 100)
	if got := redact.Text(text+"\n", manyValues(100)); got != redact.Withheld+"\n" {
		t.Errorf("%.100s; want it withheld, with the line's end", got)
	}
}

func TestText_withholdsATextIfTheSecretsAreTooLarge(t *testing.T) {
	hide := redact.TextFunc(slices.Repeat([]map[string]any{secretWith(strings.Repeat("a", 4<<10))}, 500)...)
	for text, want := range map[string]string{"no such team\n": redact.Withheld + "\n", "": ""} {
		if got := hide(text); got != want {
			t.Errorf("%q became %q; want %q", text, got, want)
		}
	}
}

func TestText_findsOneOfManyValuesInALongText(t *testing.T) {
	long := strings.Repeat("some words ", 20_000) + `\\n %2541 + &amp;amp; '''' `
	if got := redact.Text(long+"aaaaaa%2D0", manyValues(3000)); got != long+"REDACTED" {
		t.Errorf("the text ends with %q", got[max(0, len(got)-50):])
	}
}

func TestSecret_masksCopiesOfEarlierValues(t *testing.T) {
	secret := secretWith("current")
	secret["metadata"] = map[string]any{"annotations": map[string]any{
		"kubectl.kubernetes.io/last-applied-configuration": `{"stringData":{"v":"earlier"}}`,
	}, "labels": map[string]any{"copy": "earlier"}}

	redact.Secret(secret)
	if got := fmt.Sprint(secret); strings.Contains(got, "earlier") {
		t.Errorf("an earlier value is in %s", got)
	}
}

func TestText_findsEarlierValuesInAnnotations(t *testing.T) {
	secret := secretWith("current")
	secret["metadata"] = map[string]any{"annotations": map[string]any{
		"kubectl.kubernetes.io/last-applied-configuration": `{"stringData":{"v":"earlier"}}`,
		"example.com/original":                             `{"data":{"v":"b2xkZXN0"}}`,
	}}

	got := redact.Text(fmt.Sprint(secret), secret)
	if strings.Contains(got, "earlier") || strings.Contains(got, "b2xkZXN0") {
		t.Errorf("an earlier value is in %s", got)
	}
}

func TestText_countsEarlierValuesTowardsTheSizeLimit(t *testing.T) {
	secret := secretWith("current")
	secret["metadata"] = map[string]any{"annotations": map[string]any{
		"example.com/original": `{"stringData":{"v":"` + strings.Repeat("a", 8<<10) + `"}}`,
	}}

	got := redact.Text("no such team", slices.Repeat([]map[string]any{secret}, 500)...)
	if got != redact.Withheld {
		t.Errorf("got %q; want %q", got, redact.Withheld)
	}
}

func TestText_hidesTheValuesOfAnnotations(t *testing.T) {
	secret := secretWith("current")
	secret["metadata"] = map[string]any{"namespace": "payments", "name": "database", "annotations": map[string]any{
		"example.com/previous":           "rotated-password",
		"example.com/settings":           `{"login":{"password":"in-a-document"}}`,
		"meta.helm.sh/release-namespace": "payments",
		"kubectl.kubernetes.io/last-applied-configuration": `{"apiVersion":"v1","kind":"Secret","type":"Opaque",` +
			`"metadata":{"name":"database","annotations":{"example.com/previous":"applied-before"}}}`,
	}}

	got := redact.Text("Opaque Secret payments/database: rotated-password, in-a-document, applied-before", secret)
	if want := "Opaque Secret payments/database: REDACTED, REDACTED, REDACTED"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestText_findsAValueDespiteColorCodes(t *testing.T) {
	secret := map[string]any{"stringData": map[string]any{"a": "open!sesame", "b": "bin\x1b[mary\x0fkey"}}
	for text, want := range map[string]string{
		"grep: open\x1b[01;31m\x1b[K!\x1b[m\x1b[Ksesame":         "grep: REDACTED",
		"tput: open\x1b[1m!\x1b[m\x0fsesame":                     "tput: REDACTED",
		"URL: open\x1b[1m%21\x1b[msesame":                        "URL: REDACTED",
		"\x1b]8;;https://u:open!sesame@host\x1b\\link\x1b]8;;\a": "link",
		"UTF-16: o\x00p\x00e\x00n\x00!\x00s\x00e\x00same\x00":    "UTF-16: REDACTED",
		"raw: bin\x1b[mary\x0fkey":                               "raw: REDACTED",
		`quoted: bin\x1b[mary\x0fkey`:                            "quoted: REDACTED",
	} {
		if got := redact.Text(text, secret); got != want {
			t.Errorf("Text(%q) = %q; want %q", text, got, want)
		}
	}
}
