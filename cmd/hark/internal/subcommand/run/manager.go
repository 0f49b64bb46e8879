package run

import (
	"cmp"
	"path/filepath"
)

// defaultFieldManager returns a name that the processes of one job share, and
// other jobs do not.
//
// Two jobs with the same name would take each other's writes for their own.
// Unlike the default name of the Lease, this one therefore depends on the
// filters and on all arguments of the program. If the user has named the Lease,
// that name is used instead, because it identifies the job even when those
// change.
func (c *clusterSource) defaultFieldManager() string {
	if lease := c.flags.Replicas.Options; lease.Name != "" {
		namespace := cmp.Or(lease.Namespace, c.cluster.DefaultNamespace)
		return "hark-" + Slug(lease.Name) + "-" + hashWords([]string{namespace, lease.Name})
	}

	scope := c.stateScope()
	command := c.runner.Command
	words := append(scope.Words(), c.flags.Program.Filters(), filepath.Base(command.Path))
	job, _ := command.ProgramName()
	return "hark-" + cmp.Or(Slug(job), "run") + "-" + hashWords(append(words, command.Args...))
}
