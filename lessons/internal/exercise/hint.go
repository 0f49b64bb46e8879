// Package exercise 为练习提供队列，并告诉读者怎样运行测试。
package exercise

import (
	"flag"
	"fmt"
)

// PrintCommand 打印带 -tags exercise 的测试命令，供 TestMain 调用。
// 练习的测试在完成之前会失败，所以它们有构建标签，go test ./... 不会运行它们。
func PrintCommand() {
	flag.Parse()
	command := "go test -v -tags exercise"
	if pattern := flag.Lookup("test.run").Value.String(); pattern != "" {
		command += ` -run "` + pattern + `"`
	}

	fmt.Println("没有运行任何测试，下面的 ok 不表示练习已完成。请加上 -tags exercise：")
	fmt.Println("No test has run, so the ok below says nothing about your solution. Add -tags exercise:")
	fmt.Printf("\n    %s\n\n", command)
}
