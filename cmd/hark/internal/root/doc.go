// Package root implements the hark command: flags, help, errors and exit codes.
//
// Main runs one command inside the process, so that tests can call it like a
// shell. Exit codes: 0 for success, also if Ctrl+C ended a command that would go
// on forever; 1 for an error; 2 for wrong usage; 130 when a second Ctrl+C ends the
// program at once. An error is one line in kubectl's words. A second line,
// beginning with "try:", gives advice.
//
// The larger commands have their own packages below ../subcommand, and share the
// packages beside this one. The tests of all commands are here, and call Main.
package root
