// Package answer gives lessons 04 and 09 the work queues of Hark and client-go,
// behind one interface. Unlike miniqueue, these queues can retry a failed key after
// a growing pause. WithBackoff lets the workers of lesson 04 use that.
//
// 本包用同一个接口为第 04、09 课提供 Hark 和 client-go 的队列。与 miniqueue 不同，
// 它们支持指数退避。WithBackoff 让第 04 课的 worker 用上退避。
package answer

import (
	"fmt"
	"time"

	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/workqueue"
)

// Queue is the Queue of lesson 04, which documents the first five methods, with
// two more methods for retries.
//
// Queue 在第 04 课的 Queue 上增加了两个重试方法。前五个方法的说明见该课。
type Queue interface {
	Add(key string)
	Get() (key string, shutdown bool)
	Done(key string)
	Len() int
	ShutDown()

	// AddRateLimited counts a failure of the key and queues it after a pause, which
	// doubles with each failure, up to a maximum.
	//
	// 记一次失败，等待一段时间后入队；每失败一次，等待时间翻倍，直到上限。
	AddRateLimited(key string)

	// Forget resets the key's count of failures.
	// 清零这个 key 的失败次数。
	Forget(key string)
}

// Hark returns Hark's queue with its default backoff. Retries follow after 10 ms,
// 20 ms, 40 ms and so on, up to 1000 s.
//
// Hark 返回 Hark 的队列。重试依次等待 10 ms、20 ms、40 ms，最长 1000 s。
func Hark() Queue {
	return workqueue.New(workqueue.Options[string]{})
}

// ClientGo returns client-go's queue, set to the same pauses as Hark's. It does not
// use client-go's default limiter, which starts at 5 ms, and which also limits all
// keys together to ten retries a second after a burst of 100.
//
// ClientGo 返回 client-go 的队列，等待时间设得与 Hark 的相同。这里没有用默认的限速器：
// 它从 5 ms 开始，并且在 100 次突发之后，所有 key 合计每秒最多重试十次。
func ClientGo() Queue {
	const (
		firstPause = 10 * time.Millisecond
		maxPause   = 1000 * time.Second
	)
	limiter := clientgo.NewTypedItemExponentialFailureRateLimiter[string](firstPause, maxPause)
	return clientgo.NewTypedRateLimitingQueue(limiter)
}

// WithBackoff wraps process, so that a key that fails is printed, and queued again
// after a pause. The wrapper always returns nil, because after an error the worker
// of lesson 04 would add the key again at once.
//
// WithBackoff 包装 process：打印失败的 key，退避后再入队。包装后的函数总是返回 nil，
// 否则第 04 课的 worker 会立即重新入队。
func WithBackoff(q Queue, process func(key string) error) func(key string) error {
	return func(key string) error {
		if err := process(key); err != nil {
			fmt.Printf("处理 %q 失败: %v，退避后重新入队\n", key, err)
			q.AddRateLimited(key)
			return nil
		}

		// Without Forget, the pause would keep growing at the next failure.
		// 不调用 Forget，下次失败会等得更久。
		q.Forget(key)
		return nil
	}
}
