// Package lease decides when one process holds one Lease (coordination.k8s.io).
//
// Machine is the whole protocol as a plain value. It has no goroutine, lock,
// clock or I/O: package election sends its requests and passes the responses to
// it. Six rules keep two holders from working at the same time, whatever the
// network does:
//
//   - The holder may work for Times.Deadline after it sent its last acknowledged
//     write. The time of the response does not count.
//   - Runs end at that deadline.
//   - The Lease is released when the last run has ended.
//   - A process is the holder only if it has written its name itself.
//   - Only the holder releases it.
//   - Each write names the version that it replaces, so the API server refuses a
//     write that is based on an old one.
//
// Another process may take the Lease if its record has not changed for the
// record's duration and its own. That process counts from the time when it
// received the record. This is later than the holder's deadline: a write is sent
// before it is stored, and stored before others receive it. The clocks may show
// different times. Their rates may differ by the ratio of Duration to Deadline.
//
// A "run" is any work that needs the Lease, from Machine.BeginWork to EndWork.
//
// The records are those of client-go's leader election, so programs with either
// can share one Lease.
package lease
