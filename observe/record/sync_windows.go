package record

import (
	"errors"
	"syscall"
)

// Errors of FlushFileBuffers for a pipe or a console.
const (
	errorInvalidHandle   = syscall.Errno(6)
	errorInvalidFunction = syscall.Errno(1)
)

// notSyncable reports whether Sync failed because the file is a pipe or a device.
func notSyncable(err error) bool {
	return errors.Is(err, errorInvalidHandle) || errors.Is(err, errorInvalidFunction)
}
