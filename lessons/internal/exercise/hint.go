// Package exercise gives the exercises their queue, and tells the reader how to
// run their tests.
//
// 本包为练习提供队列，并告诉读者怎样运行测试。
package exercise

import (
	"flag"
	"fmt"
)

// PrintCommand prints the command that runs the tests of an exercise.
//
// Those tests fail until the exercise is solved, so they have the build tag
// "exercise", which keeps them out of "go test ./...". A reader who forgets the
// tag would see a misleading "ok". So without the tag, each exercise has a
// TestMain that deliberately runs no tests, and calls PrintCommand instead.
//
// PrintCommand panics outside a test binary, where the flag -test.run does not
// exist.
//
// PrintCommand 打印运行练习测试的命令。练习完成之前测试会失败，所以它们带有构建标签 exercise，
// go test ./... 不会运行它们。读者忘了加标签，就会看到一个误导人的 ok。
// 因此不带标签时，练习的 TestMain 故意不运行任何测试，只调用 PrintCommand。
// 测试程序之外没有 -test.run 参数，调用它会 panic。
func PrintCommand() {
	// Repeat the reader's -run pattern in the command. The flags must be parsed
	// here, because that is normally left to m.Run, which TestMain does not call.
	//
	// 命令里保留读者的 -run 参数。参数通常由 m.Run 解析，而 TestMain 不调用它，所以在这里解析。
	flag.Parse()
	command := "go test -v -tags exercise"
	if pattern := flag.Lookup("test.run").Value.String(); pattern != "" {
		command += ` -run "` + pattern + `"`
	}

	fmt.Println("没有运行任何测试，下面的 ok 不表示练习已完成。请加上 -tags exercise：")
	fmt.Println("No test has run, so the ok below says nothing about your solution. Add -tags exercise:")
	fmt.Printf("\n    %s\n\n", command)
}
