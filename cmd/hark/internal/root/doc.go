// Package root implements the hark command: flags, help, errors and exit codes.
//
// Main runs one command within the calling process, so that tests can use it as
// a shell would. The exit codes are:
//
//	0    success, or Ctrl+C ended a command that would run forever
//	1    an error
//	2    an invalid command line
//	130  a second Ctrl+C ended the program at once
//
// An error is printed on one line, in kubectl's words if kubectl has the same
// error. An excerpt may follow that shows the place of the error, and a line
// that begins with "try:" may offer advice.
//
// The larger commands have their own packages below ../subcommand, and share the
// packages beside this one. The tests of all commands are here, and call Main.
package root
