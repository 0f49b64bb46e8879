// Package browser tests the page of the dashboard in Chromium. It is a module of its own, so that
// programs on Hark do not require a browser's driver.
package browser
