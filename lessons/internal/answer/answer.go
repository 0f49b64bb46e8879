// Package answer provides production queues for the lesson.
//
// Both satisfy the lesson's Queue. WithBackoff adds their retries, after a growing
// pause.
//
// 本包提供两个生产队列，都满足本课的 Queue 接口。WithBackoff 为它们加上指数退避。
package answer

import (
	"fmt"
	"time"

	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/workqueue"
)

// Queue is the lesson's Queue with the methods for retries.
// Queue 在本课的接口上增加了重试方法。
type Queue interface {
	Add(key string)
	Get() (key string, shutdown bool)
	Done(key string)
	Len() int
	ShutDown()

	// AddRateLimited counts a failure of the key and queues it after a pause, which
	// doubles with each failure.
	//
	// 记一次失败，等待一段时间后入队；每失败一次，等待时间翻倍。
	AddRateLimited(key string)
	// Forget resets the count.
	// 清零失败次数。
	Forget(key string)
}

// Hark returns a queue of package workqueue. Retries follow after 10 ms, 20 ms, 40
// ms and so on, up to 1000 s.
//
// Hark 返回 Hark 的队列。重试依次等待 10 ms、20 ms、40 ms，最长 1000 s。
func Hark() Queue {
	return workqueue.New(workqueue.Options[string]{})
}

// ClientGo returns client-go's queue, set to the chapter's pauses. Its default
// limiter starts at 5 ms, and also limits all keys together to ten retries a
// second.
//
// ClientGo 返回 client-go 的队列，这里特意设成原文的 10 ms。
// 它的默认限速器从 5 ms 开始，并且所有 key 合计每秒最多重试十次。
func ClientGo() Queue {
	const (
		firstPause = 10 * time.Millisecond
		maxPause   = 1000 * time.Second
	)
	limiter := clientgo.NewTypedItemExponentialFailureRateLimiter[string](firstPause, maxPause)
	return clientgo.NewTypedRateLimitingQueue(limiter)
}

// WithBackoff returns a function that queues failed keys with a pause. It returns
// no error, because the lesson's worker would add the key at once.
//
// WithBackoff 让失败的 key 退避后再入队。它不返回 error，否则本课的 worker 会立即重新入队。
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
