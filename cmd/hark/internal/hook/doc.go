// Package hook defines how "hark run" talks to a program: the requests, the
// answers, and two ways to run the program.
//
// A program writes its answers to the path in HARK_RESULT. Its stdout and
// stderr may contain text of anybody who can write an object. They are passed
// on line by line, and never decide a result. An answer is one JSON object:
//
//	{}                      done
//	{"requeueAfter":"30s"}  done, run again after that time
//	{"park":"reason"}       permanent: the object is parked until it changes
//	{"retry":true}          try again later: no failure
//	{"error":"what"}        failed, to be retried with backoff
//
// A failure or a retry may also have "retryAfter":"30s", which takes the place
// of the backoff.
//
// Once starts the program for each request. The request is a JSON document on
// stdin. The HARK_* variables of the environment have its main fields.
// HARK_RESULT is a file of this run alone. The answer is optional, and the exit
// code comes first:
//
//	exit code 0    as the answer says; done without one
//	exit code 75   try again later: no failure (EX_TEMPFAIL of sysexits.h)
//	exit code 100  permanent; the answer may give the reason
//	any other      failed
//
// Stream keeps programs running. Each program reads one request per line, and
// HARK_RESULT is a named pipe. Each request has a random "id", which its answer
// must repeat. So a late or second answer never counts for another request.
package hook
