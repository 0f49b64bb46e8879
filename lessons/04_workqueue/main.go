// Command 04_workqueue runs two workers for three keys. See ../README.md.
// 本程序让两个 worker 处理三个 key。见 ../README.zh.md。
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/gocampus/hark/lessons/internal/answer"
	"github.com/gocampus/hark/lessons/internal/miniqueue"
)

const workers = 2

func main() {
	log.SetFlags(0)
	engine := flag.String("engine", "own", "使用哪个队列：own、hark 或 client-go")
	failures := flag.Int64("fail", 0, "第一个 key 失败几次之后才成功")
	flag.Parse()

	keys := []string{"default/nginx-1", "default/nginx-2", "default/nginx-3"}
	q, process, err := newQueue(*engine, failFirst(os.Stdout, keys[0], *failures))
	if err != nil {
		log.Fatal(err)
	}
	for _, key := range keys {
		q.Add(key)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	RunWorker(ctx, q, workers, process)
}

// newQueue returns the engine's queue, and process with the retries of that queue.
// newQueue 返回所选的队列，并给 process 加上该队列的重试方式。
func newQueue(engine string, process ProcessFunc) (Queue, ProcessFunc, error) {
	switch engine {
	case "own":
		return miniqueue.New(), process, nil
	case "hark":
		q := answer.Hark()
		return q, answer.WithBackoff(q, process), nil
	case "client-go":
		q := answer.ClientGo()
		return q, answer.WithBackoff(q, process), nil
	default:
		return nil, nil, fmt.Errorf("没有名为 %q 的实现，试试 -engine own", engine)
	}
}

// failFirst returns a function that prints each key, and fails for one key the
// given number of times. It prints the pause before each retry.
//
// failFirst 返回处理函数：打印每个 key，让其中一个失败若干次，并打印每次重试前的等待时间。
func failFirst(out io.Writer, bad string, failures int64) ProcessFunc {
	// No lock is needed, because only one worker at a time holds the bad key.
	// 同一个 key 不会并发处理，不用加锁。
	var lastFailure time.Time

	return func(key string) error {
		if key == bad && !lastFailure.IsZero() {
			pause := time.Since(lastFailure).Round(time.Millisecond)
			fmt.Fprintf(out, "等待 %v 后重试 %s\n", pause, key)
		}
		if key == bad && failures > 0 {
			failures--
			lastFailure = time.Now()
			return errors.New("模拟的失败")
		}

		fmt.Fprintln(out, "处理", key)
		return nil
	}
}
