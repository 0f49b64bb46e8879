// Package report formats samples as medians, lines and a Markdown table.
package report
