// Package browser tests the web page of Hark's dashboard (observe/dash) in
// Chromium. It contains only tests, which "make browser" runs. They look for
// Chromium in PATH, unless the environment variable CHROMIUM names the program.
package browser
