//go:build exercise

package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/gocampus/hark/lessons/internal/exercise"
)

// timeout 是测试最多等待的时间；正确的答案只需要一两秒。
const timeout = 5 * time.Second

func TestWorkersProcessAllItems(t *testing.T) {
	const items = 6
	q := newCountingQueue(t)
	done := make(chan string, 10*items)
	const workers = 3
	started, release := make(chan struct{}, 10*items), make(chan struct{})
	end := start(t, q, workers, func(item string) error {
		started <- struct{}{}
		<-release // 每个 worker 都拿到一个 key 之后才继续
		done <- item
		return nil
	})
	for n := range items {
		q.Add(fmt.Sprintf("default/nginx-%d", n))
	}
	for n := range workers {
		select {
		case <-started:
		case <-time.After(timeout):
			t.Fatalf("只有 %d 个 key 在同时处理，应为 %d 个。提示：StartWorkers 要启动 n 个 goroutine，调用 fn 时不要持有锁", n, workers)
		}
	}
	close(release)
	seen := map[string]bool{}
	for len(seen) < items {
		select {
		case item := <-done:
			if seen[item] {
				t.Fatalf("%s 处理了两次。提示：成功之后不要再调用 q.Add", item)
			}
			seen[item] = true
		case <-time.After(timeout):
			t.Fatalf("%d 个 key 只处理了 %d 个。提示：StartWorkers 启动 n 个 goroutine，每个都循环执行 Get、fn、Done", items, len(seen))
		}
	}
	end()
	if _, dones := q.counts(); dones != items {
		t.Errorf("Done 调用了 %d 次，应为 %d 次。提示：每个 key 处理完都要调用 q.Done(item)", dones, items)
	}
	if !t.Failed() {
		t.Log("并发 worker 全部处理完成验证通过")
	}
}

func TestWorkersRetryOnError(t *testing.T) {
	q := newCountingQueue(t)
	attempts := make(chan int, 100)
	n := 0
	end := start(t, q, 2, func(string) error { // 同一个 key 不会同时处理两次
		n++
		attempts <- n
		if n < 3 {
			return errors.New("模拟的失败")
		}
		return nil
	})
	q.Add("bad")
	for last := 0; last < 3; {
		select {
		case last = <-attempts:
		case <-time.After(timeout):
			t.Fatalf("只尝试了 %d 次，应为 3 次。提示：fn 返回 error 时调用 q.Add(item) 重新入队；无论成败都要调用 q.Done(item)", last)
		}
	}
	end()
	if adds, dones := q.counts(); adds != 3 || dones != 3 {
		t.Errorf("Add %d 次、Done %d 次，应各为 3 次。提示：只在失败时重新入队，每次处理完都调用 Done", adds, dones)
	}
	if !t.Failed() {
		t.Log("失败重试验证通过")
	}
}

// 练习 3。
func TestProcess_failsForTheFirstKey(t *testing.T) {
	if process("default/nginx-1") == nil {
		t.Skip("练习 3 还没有完成。提示：在 main.go 里让 process 处理 default/nginx-1 时返回 error")
	}
	if err := process("default/nginx-2"); err != nil {
		t.Errorf("其他 key 不应当失败：%v", err)
	}
}

// start 运行 RunWorker。end 关闭队列，并等待它返回。
func start(t *testing.T, q Queue, n int, fn ProcessFunc) (end func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		RunWorker(ctx, q, n, fn)
	}()
	select {
	case <-returned:
		t.Fatal("RunWorker 立即返回了。提示：调用 StartWorkers，再用 wg.Wait() 等待所有 worker 退出")
	case <-time.After(50 * time.Millisecond):
	}
	return func() {
		t.Helper()
		cancel()
		q.ShutDown()
		select {
		case <-returned:
		case <-time.After(timeout):
			t.Fatal("worker 没有退出。提示：Get 返回的 shutdown 为 true 时要 return，并且每个 worker 都要调用 wg.Done()")
		}
	}
}

// countingQueue 统计调用次数。
type countingQueue struct {
	exercise.Queue
	t *testing.T

	mu                             sync.Mutex
	adds, dones, getsAfterShutdown int
}

func newCountingQueue(t *testing.T) *countingQueue {
	return &countingQueue{Queue: exercise.NewQueue(), t: t}
}

func (c *countingQueue) Add(item string) {
	c.mu.Lock()
	c.adds++
	c.mu.Unlock()
	c.Queue.Add(item)
}

func (c *countingQueue) Done(item string) {
	c.mu.Lock()
	c.dones++
	c.mu.Unlock()
	c.Queue.Done(item)
}

// Get 结束无视 shutdown、不停循环的 worker。
func (c *countingQueue) Get() (string, bool) {
	item, shutdown := c.Queue.Get()
	if shutdown {
		c.mu.Lock()
		c.getsAfterShutdown++
		tooOften := c.getsAfterShutdown > 1000
		c.mu.Unlock()
		if tooOften {
			c.t.Error("队列已经关闭，worker 还在循环。提示：检查 Get 返回的 shutdown")
			runtime.Goexit()
		}
	}
	return item, shutdown
}

func (c *countingQueue) counts() (adds, dones int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.adds, c.dones
}
