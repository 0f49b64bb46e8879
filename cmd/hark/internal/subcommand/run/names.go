package run

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/election/membership"
)

// This file derives the default names of the Lease for leader election, and of
// the field manager. A "job" here is one use of "hark run", which may have
// several replicas. The replicas of a job must arrive at the same names, so
// these are computed from the selected objects and the user's command.

// defaultLease returns the name of the Lease, and this process's identity in
// it.
//
// A process that passes other arguments to the same program may be a new
// version of the same job, or another job, and hark cannot know which. Two
// leaders of one job do more harm than a job that stands by needlessly, so the
// name leaves out the arguments. The identity contains a hash of them, so that
// warnOfOtherCommand can point out the difference.
//
// The exception is a general command such as kubectl, where only the arguments
// say what the job is. They are then part of the name, and defaultLease prints
// a notice about that.
func (c *clusterSource) defaultLease() (name, identity string) {
	scope := c.stateScope()
	job, nameIdentifiesJob := c.runner.Command.ProgramName()
	words := append(scope.Words(), job)
	if !nameIdentifiesJob {
		words = append(words, c.runner.Command.Args...)
		c.env.LogMessage(text.LeaseByArguments, "command", job)
	}

	// Without a host name, the random part still makes the identity unique.
	host, _ := os.Hostname()
	name = fmt.Sprintf("hark-%s-%s-%s", Slug(scope.Types), cmp.Or(Slug(job), "run"), hashWords(words))
	identity = cmp.Or(os.Getenv("POD_NAME"), host) + "_" + rand.String(10) + c.commandHashSuffix()
	return name, identity
}

// commandHashSuffix returns the end of the identity, which all processes with
// the same command share.
func (c *clusterSource) commandHashSuffix() string {
	return "_" + hashWords(append([]string{c.runner.Command.Path}, c.runner.Command.Args...))
}

// warnOfOtherCommand prints a warning if a process with another command holds a
// Lease, because two different jobs may be sharing it by accident. It returns
// whether it printed one. A Lease that the user has named is never warned of.
func (c *clusterSource) warnOfOtherCommand(status membership.Status) bool {
	if c.flags.Replicas.Options.Name != "" {
		return false
	}

	for _, l := range status.Leases {
		if l.Holder != "" && !strings.HasSuffix(l.Holder, c.commandHashSuffix()) {
			c.env.LogMessage(text.LeaseOfOtherCommand,
				"lease", l.Lease, "holder", text.Printable(l.Holder))
			return true
		}
	}
	return false
}

// defaultFieldManager returns a name that the processes of one job share, and
// other jobs do not.
//
// Two jobs with the same field manager would take each other's writes for their
// own. Unlike the default name of the Lease, this name therefore depends on the
// flags that filter events, and on all arguments of the program. If the user
// has named the Lease, the result depends only on that Lease, which identifies
// the job even when its filters and arguments change.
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
