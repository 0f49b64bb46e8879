// Package process runs a program, and ends all processes that it has started.
//
// "hark run" starts a program for each object that changes. If a child of that
// program stayed behind, it could work on the object at the same time as the
// next run. So on Unix a program gets its own session, and on Windows a job
// object. The processes in it are ended together, at the latest when the
// program or this process ends. These processes escape:
//
//   - On Unix, those in another session. A program that must leave a process
//     behind can start it with setsid, and must redirect its output.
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
