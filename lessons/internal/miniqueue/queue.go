// Package miniqueue is a work queue that is short enough to read in lesson 04.
//
// 本包是一个简短的工作队列，供第 04 课阅读。
package miniqueue

import "sync"

// Queue is a work queue like those of client-go and Hark, without delays, backoff,
// priorities and metrics. It uses only the standard library.
//
// A key is dirty from Add until a worker gets it. If a key is added while a worker
// is processing it, it becomes dirty, but is queued only when that worker is done.
// So no change is lost, and two workers never have the same key.
//
//	Add ──► dirty + queue ──Get──► processing ──Done──► gone
//	Add while processing ──► dirty ──────────────Done──► queue
//
// Use New to make one. All methods are safe for concurrent use.
//
// Queue 与 client-go 和 Hark 的队列语义相同，但没有延迟、退避、优先级和指标。
// 从 Add 到被 worker 取走，key 处于 dirty 状态。
// 正在处理的 key 再次加入时只标记为 dirty，等 Done 之后才入队。
// 所以变化不会丢失，两个 worker 也不会同时处理一个 key。所有方法都可以并发调用。
type Queue struct {
	// mu guards the fields below. changed wakes a waiting Get when a key is queued
	// or the queue is shut down.
	//
	// mu 保护下面的字段。有 key 入队或队列关闭时，changed 唤醒等待中的 Get。
	mu      sync.Mutex
	changed *sync.Cond

	// Invariant: queue has exactly the keys that are in dirty and not in processing.
	// 不变式：queue 里恰好是那些在 dirty 中、但不在 processing 中的 key。
	queue      []string            // waiting keys, each once / 排队的 key，不重复
	dirty      map[string]struct{} // queued, or to be queued after Done / 需要处理的 key
	processing map[string]struct{} // keys that a worker has / 正在处理的 key

	shutDown bool // set by ShutDown, for good / 由 ShutDown 设置，不会恢复
}

// New returns an empty queue.
// New 返回空队列。
func New() *Queue {
	q := &Queue{dirty: map[string]struct{}{}, processing: map[string]struct{}{}}
	q.changed = sync.NewCond(&q.mu)
	return q
}

// Add queues a key. A key that is already queued stays there once. A key that a
// worker has runs once more afterwards. After ShutDown, Add does nothing.
//
// Add 让 key 入队。已在排队的 key 不会重复；正在处理的 key 之后会再处理一次。
// ShutDown 之后，Add 什么也不做。
func (q *Queue) Add(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.shutDown {
		return
	}
	if has(q.dirty, key) {
		return // it will be processed anyway / 它本来就会被处理
	}

	q.dirty[key] = struct{}{}
	if !has(q.processing, key) {
		q.push(key)
	}
}

// Get waits for a key and returns it. Call Done afterwards. shutdown is true when
// the queue is shut down and empty.
//
// Get 等待并取出一个 key，处理完必须调用 Done。队列已关闭且取空时，shutdown 为 true。
func (q *Queue) Get() (key string, shutdown bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.queue) == 0 && !q.shutDown {
		q.changed.Wait()
	}
	if len(q.queue) == 0 {
		return "", true
	}

	key = q.queue[0]
	q.queue = q.queue[1:]
	q.processing[key] = struct{}{}
	delete(q.dirty, key) // an Add after this line needs another run / 此后的 Add 需要再处理一次
	return key, false
}

// Done ends the processing of a key. If the key was added meanwhile, it is queued
// again.
//
// Done 表示 key 处理完了。如果处理期间它又被加入，现在入队。
func (q *Queue) Done(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !has(q.processing, key) {
		// No worker has the key. If it is dirty, it is in the queue already, and the
		// push below would queue it twice.
		//
		// 没有 worker 在处理它。如果它是 dirty 的，就已经在队列里了，不能重复入队。
		return
	}

	delete(q.processing, key)
	if has(q.dirty, key) {
		q.push(key)
	}
}

// Len returns the number of queued keys.
// Len 返回排队的 key 的数量。
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.queue)
}

// ShutDown rejects new keys. Get still returns the queued ones, then reports the
// shutdown.
//
// ShutDown 之后不再接受新的 key。Get 先取完剩下的，再报告关闭。
func (q *Queue) ShutDown() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.shutDown = true
	q.changed.Broadcast()
}

// push appends a key to the queue, and wakes one waiting Get. mu must be held.
// push 把 key 放到队尾，并唤醒一个等待中的 Get。调用时必须持有 mu。
func (q *Queue) push(key string) {
	q.queue = append(q.queue, key)
	q.changed.Signal()
}

func has(set map[string]struct{}, key string) bool {
	_, ok := set[key]
	return ok
}
