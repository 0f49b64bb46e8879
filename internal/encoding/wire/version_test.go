package wire

import "testing"

func TestParseVersion_keepsTheText(t *testing.T) {
	for text, number := range map[string]uint64{
		"": 0, "0": 0, "7": 7, "18446744073709551615": 1<<64 - 1,
		"18446744073709551616": 0, "007": 0, "+7": 0, "7a": 0, "opaque": 0, "٧": 0,
	} {
		v := ParseVersion(text)
		if v.String() != text || v.Number() != number {
			t.Errorf("ParseVersion(%q) = %q, number %d; want number %d", text, v, v.Number(), number)
		}
		if v != ParseVersion(string([]byte(text))) {
			t.Errorf("two Versions of %q differ", text)
		}
	}
}

func TestVersionOlder_comparesOnlyIntegers(t *testing.T) {
	for _, tc := range []struct {
		a, b string
		want bool
	}{
		{"9", "10", true},
		{"10", "9", false},
		{"9", "9", false},
		{"", "9", false},
		{"9", "", false},
		{"a", "9", false},
		{"9", "a", false},
		{"a", "b", false},
	} {
		if got := ParseVersion(tc.a).Older(ParseVersion(tc.b)); got != tc.want {
			t.Errorf("%q is older than %q: %t; want %t", tc.a, tc.b, got, tc.want)
		}
	}
}
