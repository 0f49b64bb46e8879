//go:build !windows

package record

import (
	"errors"
	"syscall"
)

// notSyncable reports whether Sync failed because the file is a pipe or a device.
func notSyncable(err error) bool {
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP)
}
