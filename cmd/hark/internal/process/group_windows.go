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

// group is a job object. It ends when its handle is closed, also by the end of
// this process.
type group struct {
	pid uint32

	mu  sync.Mutex // guards the fields below
	job windows.Handle
}

// start starts the program and puts it into a job, together with the processes
// that it starts. Processes that it starts in its first moments, before that, are
// not in the job.
func (g *group) start(cmd *exec.Cmd) error {
	job, err := newJob()
	if err != nil {
		return err
	}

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
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, false,
		g.pid)
	if err != nil {
		return err
	}
	defer func() { _ = windows.CloseHandle(process) }()

	err = windows.AssignProcessToJobObject(g.job, process)
	var code uint32
	if err != nil && windows.GetExitCodeProcess(process, &code) == nil && code != stillActive {
		return nil
	}
	return err
}

// stillActive is the exit code of a running process.
const stillActive = 259

// jobAccountingInfo is JOBOBJECT_BASIC_ACCOUNTING_INFORMATION.
type jobAccountingInfo struct {
	totalUserTime, totalKernelTime            int64
	thisPeriodUserTime, thisPeriodKernelTime  int64
	pageFaults, processes, active, terminated uint32
}

const basicAccountingInformation = 1 // JobObjectBasicAccountingInformation

// hasLeftovers reports whether the job has processes.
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

func (g *group) kill() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job != 0 {
		// An error means that the job has already ended.
		_ = windows.TerminateJobObject(g.job, 1)
	}
}

func (g *group) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job != 0 {
		_ = windows.CloseHandle(g.job)
		g.job = 0
	}
}

// Watchdog waits for the end of ctx. Nothing kills programs while this process
// is stopped.
func Watchdog(ctx context.Context, _ time.Duration) { <-ctx.Done() }

// notifyGuardOfDir does nothing: Windows has no guard.
func notifyGuardOfDir(string, bool) {}
