package cluster

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Options configures a Cluster. The zero value works.
type Options struct {
	// Build configures the build of missing binaries.
	Build BuildOptions
	// Nodes is the number of kwok nodes, each with 32 CPUs, 256 GiB and room for 110
	// pods. Default 1; a negative number means none.
	Nodes int
	// FeatureGates enables or disables features of kube-apiserver, kube-scheduler
	// and kube-controller-manager. New fails for a gate that the version does not
	// know.
	FeatureGates map[string]bool
	// NoScheduler omits kube-scheduler. Pods then get no node.
	NoScheduler bool
	// NoControllerManager omits kube-controller-manager. Deployments then have no
	// effect, owned objects are not collected, and deleted namespaces stay. New
	// nodes get no taint, because nothing would remove it.
	NoControllerManager bool
	// NoKwok omits kwok and all nodes. Pods then never run.
	NoKwok bool
	// APIServerArgs are added to the arguments of kube-apiserver and override
	// earlier ones. Relative paths refer to the run directory.
	APIServerArgs []string
	// StartTimeout limits the start, without the build. Default 2 minutes.
	StartTimeout time.Duration
	// TempDir is the parent of the run directory, which holds the store, the
	// certificates and the logs. Default os.TempDir.
	TempDir string
	// LogDir is a directory for the servers' logs, which outlive the cluster there.
	// It is created if necessary, and existing logs are appended to. Default the run
	// directory, which Close removes.
	LogDir string
}

const defaultStartTimeout = 2 * time.Minute

func (o Options) withDefaults() Options {
	o.Nodes = max(0, cmp.Or(o.Nodes, 1))
	if o.NoKwok {
		o.Nodes = 0
	}
	o.StartTimeout = cmp.Or(o.StartTimeout, defaultStartTimeout)
	o.TempDir = cmp.Or(o.TempDir, os.TempDir())
	return o
}

// binaries lists the programs that a cluster with these options runs.
func (o Options) binaries() []binary {
	wanted := []binary{apiserverBinary, etcdBinary}
	if !o.NoControllerManager {
		wanted = append(wanted, managerBinary)
	}
	if !o.NoScheduler {
		wanted = append(wanted, schedulerBinary)
	}
	if !o.NoKwok {
		wanted = append(wanted, kwokBinary)
	}
	return wanted
}

// gateArgs is the argument for the feature gates, if there are any.
func (o Options) gateArgs() []string {
	if len(o.FeatureGates) == 0 {
		return nil
	}
	gates := make([]string, 0, len(o.FeatureGates))
	for name, on := range o.FeatureGates {
		gates = append(gates, name+"="+strconv.FormatBool(on))
	}
	slices.Sort(gates)
	return []string{"--feature-gates=" + strings.Join(gates, ",")}
}

// ParseFeatureGates parses the notation of the --feature-gates flag, such as
// "ShardedListAndWatch=true,WatchList=false".
func ParseFeatureGates(text string) (map[string]bool, error) {
	gates := map[string]bool{}
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		name, value, _ := strings.Cut(part, "=")
		on, err := strconv.ParseBool(strings.TrimSpace(value))
		if err != nil || strings.TrimSpace(name) == "" {
			return nil, fmt.Errorf("cluster: feature gate %q: want NAME=true or NAME=false", part)
		}
		gates[strings.TrimSpace(name)] = on
	}
	return gates, nil
}
