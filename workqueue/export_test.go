package workqueue

import "time"

// These names give the external tests what only a Pool may use.

func (q *Queue[T]) RecordError(item T, err error) { q.recordError(item, err) }

func (q *Queue[T]) RetryDelay(item T) time.Duration { return q.retryDelay(item) }

func (o AddOptions) WithFailures(n int) AddOptions {
	o.failures = n
	return o
}
