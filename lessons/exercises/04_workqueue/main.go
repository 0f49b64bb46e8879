// Command 04_workqueue runs two workers for three keys. It works once you have
// solved exercise 2, in solution.go. Exercise 3 is in this file. See
// ../../README.md.
//
// 本程序让两个 worker 处理三个 key。练习 2（solution.go）完成之后才能运行，
// 练习 3 在本文件里。见 ../../README.zh.md。
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"

	"github.com/gocampus/hark/lessons/internal/exercise"
)

// process handles one key. Exercise 3: make it fail for default/nginx-1, and watch
// the key being queued again. A key that always fails is retried forever, so you
// may prefer to let it fail only once.
//
// process 处理一个 key。练习 3：让 default/nginx-1 返回 error，观察"重新入队"的日志。
// 一直失败的 key 会一直重试；也可以只让它失败一次。
func process(key string) error {
	fmt.Println("处理", key)
	return nil
}

func main() {
	flag.Parse() // for -hark; see exercise.NewQueue / 解析 -hark，见 exercise.NewQueue
	q := exercise.NewQueue()
	for _, key := range []string{"default/nginx-1", "default/nginx-2", "default/nginx-3"} {
		q.Add(key)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	context.AfterFunc(ctx, q.ShutDown) // a blocked Get cannot see ctx / 阻塞的 Get 看不见 ctx

	const workers = 2
	RunWorker(ctx, q, workers, process)
}
