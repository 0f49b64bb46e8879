// Package process runs a program and all processes that it starts.
//
// On Unix a program gets its own session, on Windows a job object. Its
// processes are ended together, at the latest when the program or this process
// ends. So the next run for the same object does not meet processes of the last
// one. These processes escape:
//
//   - On Unix, those in another session. A program that must leave a process
//     behind can start it with setsid.
//   - On Unix other than Linux, also those in another process group, such as the
//     one that timeout(1) creates.
//   - On Windows, those that the program starts in the moment before it is put
//     into the job.
//
// On Unix a helper process, the guard, ends the sessions if this process is
// killed.
//
// The terminal's Ctrl+C does not reach the program.
//
// On Linux, a program that imports this package and is process 1 starts itself
// again as a child, and reaps the orphans.
package process
