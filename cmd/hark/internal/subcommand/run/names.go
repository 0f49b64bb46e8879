package run

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"path/filepath"
	"regexp"
	"strings"
)

// This file derives the default name of the field manager. A "job" here is one use
// of "hark run", which may have several replicas, and may be restarted.

// defaultFieldManager returns a name that the processes of one job share, and
// other jobs do not.
//
// Two jobs with the same field manager would take each other's writes for their
// own. The name therefore depends on the selected objects, on the flags that
// filter events, and on all arguments of the program. With leader election it
// depends only on the Lease, which identifies the job even when those change.
func (c *clusterSource) defaultFieldManager() string {
	if lease := c.flags.Replicas.Options; lease.Name != "" {
		namespace := cmp.Or(lease.Namespace, c.cluster.LeaseNamespace)
		return "hark-" + Slug(lease.Name) + "-" + hashWords([]string{namespace, lease.Name})
	}

	scope := c.stateScope()
	command := c.runner.Command
	words := append(scope.Words(), c.flags.Program.Filters(), filepath.Base(command.Path))
	job, _ := command.ProgramName()
	return "hark-" + cmp.Or(Slug(job), "run") + "-" + hashWords(append(words, command.Args...))
}

// hashWords returns a hash of eight hex digits. The words are quoted, so that
// their boundaries count.
func hashWords(words []string) string {
	hash := fnv.New32a()
	_, _ = fmt.Fprintf(hash, "%q", words) // never fails
	return fmt.Sprintf("%08x", hash.Sum32())
}

// invalidInName matches the characters that Slug replaces with a dash.
var invalidInName = regexp.MustCompile(`[^a-z0-9]+`)

// maxSlugLength leaves room for the other parts of a name.
const maxSlugLength = 40

// Slug converts a text to a valid part of an object's name. For example,
// "Sync_v2.sh" becomes "sync-v2-sh".
func Slug(words string) string {
	slug := strings.Trim(invalidInName.ReplaceAllString(strings.ToLower(words), "-"), "-")
	return strings.TrimSuffix(slug[:min(len(slug), maxSlugLength)], "-")
}
