// Command 04_workqueue runs two workers for three keys, and then waits for Ctrl+C.
// The flag -engine selects the queue, and -fail N makes the first key fail N times
// before it succeeds. See ../README.md.
//
// 本程序让两个 worker 处理三个 key，然后等待 Ctrl+C。-engine 选择队列，
// -fail N 让第一个 key 先失败 N 次。见 ../README.zh.md。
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

// newQueue returns the queue that engine names, and the function for its workers.
// Hark's and client-go's queues can delay a retry, so for them process is wrapped
// in a backoff. miniqueue cannot, so its workers retry at once.
//
// newQueue 返回所选的队列，以及 worker 要调用的函数。Hark 和 client-go 的队列支持延迟重试，
// 所以给 process 加上退避；miniqueue 不支持，失败后立即重试。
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

// failFirst returns a function whose first calls for badKey fail, as many as
// failures says. Any other call prints its key and succeeds. Each retry of badKey
// also prints the time since the last failure.
//
// failFirst 返回处理函数：对 badKey 的前 failures 次调用会失败，其他调用打印 key 并成功。
// 每次重试 badKey 时，还会打印距上次失败的时间。
func failFirst(out io.Writer, badKey string, failures int64) ProcessFunc {
	// lastFailure and failures need no lock. They are used only for badKey, and the
	// queue gives a key to one worker at a time.
	//
	// lastFailure 和 failures 不用加锁：它们只用于 badKey，而同一个 key 不会并发处理。
	var lastFailure time.Time

	return func(key string) error {
		if key == badKey && !lastFailure.IsZero() {
			pause := time.Since(lastFailure).Round(time.Millisecond)
			fmt.Fprintf(out, "等待 %v 后重试 %s\n", pause, key)
		}
		if key == badKey && failures > 0 {
			failures--
			lastFailure = time.Now()
			return errors.New("模拟的失败")
		}

		fmt.Fprintln(out, "处理", key)
		return nil
	}
}
