package shorten

import "testing"

func TestMiddle_keepsTheSubjectAndTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"pull: it is 403":             "pull: it is 403",
		"pull: a very long name: 403": "pull:…me: 403",
		"拉取镜像时遭到拒绝":                   "拉…到拒绝",
	} {
		if got := Middle(text, 15); got != want {
			t.Errorf("Middle(%q) = %q; want %q", text, got, want)
		}
	}
}
