// Package miniqueue is a work queue of a hundred lines.
// 本包用大约一百行代码实现工作队列。
package miniqueue

import "sync"

// Queue is a work queue like those of client-go and Hark, without delays, backoff,
// priorities and metrics. It uses only the standard library.
//
// A key that is added while a worker has it is dirty but not queued. It is
// queued when the worker is done. So no change is lost, and two workers never
// have the same key.
//
//	Add ──► dirty + queue ──Get──► processing ──Done──► gone
//	Add while processing ──► dirty ──────────────Done──► queue
//
// Use New to make one. All methods are safe for concurrent use.
//
// Queue 与 client-go 和 Hark 的队列语义相同，但没有延迟、退避、优先级和指标。
// 正在处理的 key 再次加入时只标记为 dirty，等 Done 之后才入队。
// 所以变化不会丢失，两个 worker 也不会同时处理一个 key。所有方法都可以并发调用。
type Queue struct {
	// mu guards the fields below; changed is signalled when a Get may go on.
	// mu 保护下面的字段；changed 用来唤醒 Get。
	mu         sync.Mutex
	changed    *sync.Cond
	queue      []string            // waiting keys, each once / 排队的 key，不重复
	dirty      map[string]struct{} // queued, or to be queued after Done / 需要处理的 key
	processing map[string]struct{} // keys that a worker has / 正在处理的 key
	shutDown   bool
}

// New returns an empty queue.
// New 返回空队列。
func New() *Queue {
	q := &Queue{dirty: map[string]struct{}{}, processing: map[string]struct{}{}}
	q.changed = sync.NewCond(&q.mu)
	return q
}

// Add queues a key. A key that is already queued stays there once. A key that a
// worker has runs once more afterwards.
//
// Add 让 key 入队。已在排队的 key 不会重复；正在处理的 key 之后会再处理一次。
func (q *Queue) Add(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.shutDown || has(q.dirty, key) {
		return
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
		// No worker has the key; adding it here would queue it twice.
		// 没有 worker 在处理它，不能重复入队。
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

// push is called with mu held.
// 调用 push 时必须持有 mu。
func (q *Queue) push(key string) {
	q.queue = append(q.queue, key)
	q.changed.Signal()
}

func has(set map[string]struct{}, key string) bool {
	_, ok := set[key]
	return ok
}
