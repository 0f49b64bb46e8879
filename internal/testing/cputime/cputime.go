//go:build unix

// Package cputime lets benchmarks measure CPU time, which depends less on the load of
// the machine than the time on the clock does.
package cputime

import (
	"syscall"
	"time"
)

// Used returns the CPU time of this process so far, in user and in kernel mode.
func Used() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
