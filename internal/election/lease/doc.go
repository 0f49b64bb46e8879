// Package lease decides when one process holds one Lease (coordination.k8s.io).
//
// Machine is the whole protocol as a plain value. It has no goroutine, lock,
// clock or I/O: package election sends its requests and passes the responses to
// it. A "run" is any work that needs the Lease, from Machine.BeginWork to
// EndWork.
//
// Six rules keep two holders from working at the same time, however the network
// delays or loses messages, as long as no cache answers a read:
//
//   - The holder may work for Times.Deadline after it sent its last
//     acknowledged write, or a read which showed that this write was not stored
//     yet. The time of a response does not count, because it may be late.
//   - The caller must end its runs at that deadline.
//   - The holder releases the Lease only after its last run has ended.
//   - A process is the holder only if it has written its name into the Lease
//     itself.
//   - A process releases only a Lease that it holds.
//   - Each write names the version that it replaces, so the API server refuses
//     a write that is based on an old one.
//
// Another process may take the Lease once it has seen no renewal for the
// duration in the Lease, or for its own Times.Duration if that is longer. It
// counts from the time when it received the last renewal. So its wait ends
// after the holder's deadline, because both requests are sent before the write
// is stored, and it is stored before others receive it. The clocks of the
// processes may show different times, and their rates may differ by the ratio
// of Duration to Deadline.
//
// The records are those of client-go's leader election, so programs with either
// can share one Lease.
package lease
