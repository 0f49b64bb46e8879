// Package report presents the results of the benchmark. A [Line] holds the
// result of one comparison between Hark and a peer, such as client-go. [Table]
// formats lines in Markdown, and [ReplaceFile] and [MergeFile] put them between
// two markers in a document. [ParseFigures] reads them back from there.
package report
