package ansi

import "testing"

func TestStrip_keepsOnlyTheText(t *testing.T) {
	for text, want := range map[string]string{
		"a [31m":                         "a [31m",
		"\x1b[1;38;5;9merror\x1b[0m: no": "error: no",
		"done\x1b(B\x1b[m":               "done",
		"\x1b]8;;https://example.com\x1b\\link\x1b]8;;\a": "link",
		"cut \x1b[3":     "cut [3",
		"tmux\x1b[m\x0f": "tmux",
		"\x1b\x1b[m[m":   "[m",
	} {
		if got := Strip(text); got != want {
			t.Errorf("Strip(%q) = %q; want %q", text, got, want)
		}
	}
}
