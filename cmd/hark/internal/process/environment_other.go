//go:build !linux

package process

// ValuesInUse returns nil, because only Linux shows the environment of any process.
func ValuesInUse(string) []string { return nil }
