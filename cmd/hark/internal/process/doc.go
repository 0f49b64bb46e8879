// Package process runs a program and all processes that it starts.
//
// On Unix a program gets its own session, on Windows a job object. All of its
// processes are ended together, and none outlives the program or the process that
// started it. So the next run for the same object never meets processes of the
// last one. A program that must leave a process behind can start it in another
// session (setsid).
//
// On Unix a helper process, the guard, ends the sessions if this process is
// killed.
//
// The terminal's Ctrl+C does not reach the program.
//
// On Linux, a program that imports this package and is process 1 starts itself
// again as a child, and reaps the orphans.
package process
