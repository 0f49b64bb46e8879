// Package browser tests the page of the dashboard in Chromium.
package browser
