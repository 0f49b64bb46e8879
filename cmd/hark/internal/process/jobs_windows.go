package process

import "os/exec"

// jobWatcher has nothing to watch on Windows, where no process can leave its group.
type jobWatcher struct{}

func (*jobWatcher) connect(*exec.Cmd) error { return nil }
func (*jobWatcher) afterEnd(f func())       { f() }
