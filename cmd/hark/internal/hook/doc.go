// Package hook defines how "hark run" talks to a program: the requests, the
// answers, and two ways to run the program.
//
// A program writes its answers to the path in HARK_RESULT. Its stdout and
// stderr are not used for that, because they may repeat text from an object,
// and anybody who can write the object could then forge an answer. They are
// only passed on, line by line. An answer is one JSON object:
//
//	{}                      done
//	{"requeueAfter":"30s"}  done, run again after that time
//	{"park":"reason"}       failed, and not retried until the object changes
//	{"retry":true}          try again later; this does not count as a failure
//	{"error":"what"}        failed, to be retried with backoff
//
// A failure or a retry may also have "retryAfter":"30s", which takes the place
// of the backoff.
//
// [Once] starts the program for each request. The request is a JSON document on
// stdin, and its main fields are also in HARK_* environment variables.
// HARK_RESULT names a file that belongs to this run alone. The answer is
// optional, and the exit code takes precedence over it:
//
//	exit code 0    as the answer says; done without one
//	exit code 75   like "retry" (EX_TEMPFAIL of sysexits.h)
//	exit code 100  like "park"; the answer may give the reason
//	any other      failed
//
// Despite exit code 0, a run fails if the file is empty, or if the program leaves
// a job that is ended with the run or loses its output.
//
// [Stream] keeps programs running. Each program reads one request per line, and
// HARK_RESULT is a named pipe. Each request has a random "id", which its answer
// must repeat, so that a late or second answer cannot count for another
// request.
package hook
