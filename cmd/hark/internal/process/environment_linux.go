package process

import (
	"bytes"
	"os"
	"strconv"
)

// ValuesInUse returns the values with which processes have inherited an environment
// variable. That finds the jobs that Spec.AfterJobs does not wait for. It looks only
// at processes that have started since this one did, and that the system lets it see.
// Outside Linux, it returns nil.
func ValuesInUse(variable string) (values []string) {
	ownStart, _ := startTime("self")
	prefix := []byte(variable + "=")

	// After an error, go on with what was read.
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid := entry.Name()
		if start, isProcess := startTime(pid); !isProcess || start < ownStart {
			continue
		}

		environment, _ := os.ReadFile("/proc/" + pid + "/environ")
		for assignment := range bytes.SplitSeq(environment, []byte{0}) {
			if value, ok := bytes.CutPrefix(assignment, prefix); ok {
				values = append(values, string(value))
			}
		}
	}
	return values
}

// startTime returns when a process has started, in clock ticks since the boot.
func startTime(pid string) (ticks uint64, ok bool) {
	ticks, err := strconv.ParseUint(statField(pid, startTimeField), 10, 64)
	return ticks, err == nil
}
