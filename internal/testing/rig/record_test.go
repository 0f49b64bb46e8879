package rig

import "testing"

func TestLogWarningsTo_keepsTheWarningsOfAGroup(t *testing.T) {
	var lines Lines
	LogWarningsTo(&lines).WithGroup("cache").Warn("late", "kind", "Pod")
	lines.Want(t, "late kind=Pod")
}
