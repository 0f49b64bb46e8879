package process

import (
	"context"
	"os/exec"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// group is a program with all the processes that it starts. On Windows that is
// a job object. Its processes are killed when its handle is closed, which also
// happens when this process ends.
type group struct {
	pid uint32 // of the program; set by start

	mu  sync.Mutex     // guards job once start has returned
	job windows.Handle // 0 after release
}

// start starts the program and puts it into a job. The processes that the
// program starts from then on belong to the job too, but any that it starts
// before that moment do not.
func (g *group) start(cmd *exec.Cmd) error {
	job, err := newJob()
	if err != nil {
		return err
	}

	// In a process group of its own, the program does not get the terminal's
	// Ctrl+C, and terminate can signal it without signaling hark.
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
	if err := cmd.Start(); err != nil {
		_ = windows.CloseHandle(job)
		return err
	}

	g.pid = uint32(cmd.Process.Pid)
	g.job = job
	if err := g.join(); err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		g.release()
		return err
	}
	return nil
}

// newJob creates a job whose processes are killed when its handle is closed.
func newJob() (windows.Handle, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, err
	}

	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err != nil {
		_ = windows.CloseHandle(job)
		return 0, err
	}
	return job, nil
}

// join puts the program into the job, unless it has already ended.
func (g *group) join() error {
	const access = windows.PROCESS_SET_QUOTA | windows.PROCESS_TERMINATE |
		windows.PROCESS_QUERY_LIMITED_INFORMATION // for hasExited
	const inheritHandle = false
	process, err := windows.OpenProcess(access, inheritHandle, g.pid)
	if err != nil {
		return err
	}
	defer func() { _ = windows.CloseHandle(process) }()

	err = windows.AssignProcessToJobObject(g.job, process)
	if err != nil && hasExited(process) {
		return nil
	}
	return err
}

// hasExited reports whether a process is known to have ended.
func hasExited(process windows.Handle) bool {
	const stillActive = 259 // the exit code of a running process
	var code uint32
	return windows.GetExitCodeProcess(process, &code) == nil && code != stillActive
}

// jobAccountingInfo is JOBOBJECT_BASIC_ACCOUNTING_INFORMATION.
type jobAccountingInfo struct {
	totalUserTime, totalKernelTime            int64
	thisPeriodUserTime, thisPeriodKernelTime  int64
	pageFaults, processes, active, terminated uint32
}

const basicAccountingInformation = 1 // JobObjectBasicAccountingInformation

// hasLeftovers reports whether the job is known to have running processes. It
// returns false after release, and if the job cannot be queried.
func (g *group) hasLeftovers() bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.job == 0 {
		return false
	}

	var a jobAccountingInfo
	err := windows.QueryInformationJobObject(g.job, basicAccountingInformation,
		uintptr(unsafe.Pointer(&a)), uint32(unsafe.Sizeof(a)), nil)
	return err == nil && a.active > 0
}

// terminate sends CTRL_BREAK, which programs can handle.
func (g *group) terminate() {
	// This fails without a console. The program is then killed later.
	_ = windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, g.pid)
}

// kill ends all processes of the job, with the exit code 1.
func (g *group) kill() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job != 0 {
		// An error means that the job has already ended.
		_ = windows.TerminateJobObject(g.job, 1)
	}
}

// release closes the job, which kills any processes that are left.
func (g *group) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job != 0 {
		_ = windows.CloseHandle(g.job)
		g.job = 0
	}
}

// Watchdog only waits for the end of ctx. Windows has no guard process that
// could kill the programs while this process is suspended.
func Watchdog(ctx context.Context, _ time.Duration) { <-ctx.Done() }

// On Unix, these two functions tell the guard process about temporary
// directories. Windows has no guard, so they do nothing.
func notifyDirCreated(string) {}
func notifyDirRemoved(string) {}
