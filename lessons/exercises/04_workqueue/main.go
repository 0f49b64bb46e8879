// Command 04_workqueue 让两个 worker 处理三个 key。练习 2 完成之后才能运行。
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"

	"github.com/gocampus/hark/lessons/internal/exercise"
)

// process 处理一个 key。练习 3：让 default/nginx-1 返回 error，观察"重新入队"的日志。
// 一直失败的 key 会一直重试；也可以只让它失败一次。
func process(key string) error {
	fmt.Println("处理", key)
	return nil
}

func main() {
	flag.Parse()
	q := exercise.NewQueue()
	for _, key := range []string{"default/nginx-1", "default/nginx-2", "default/nginx-3"} {
		q.Add(key)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	context.AfterFunc(ctx, q.ShutDown) // 阻塞的 Get 看不见 ctx

	RunWorker(ctx, q, 2, process)
}
