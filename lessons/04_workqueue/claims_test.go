package main

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/workqueue"
)

// defaultQueues makes the queue of each library with its default pauses.
// defaultQueues 用各自默认的退避参数创建两个库的队列。
func defaultQueues() (hark, clientGo clientgo.TypedRateLimitingInterface[string]) {
	hark = workqueue.New(workqueue.Options[string]{})
	clientGo = clientgo.NewTypedRateLimitingQueue(clientgo.DefaultTypedControllerRateLimiter[string]())
	return hark, clientGo
}

// nextPause returns how long Get waits. The time is virtual, so the test does not wait.
// nextPause 返回 Get 等待的时间。测试使用虚拟时间，不会真的等待。
func nextPause(q clientgo.TypedInterface[string]) time.Duration {
	begin := time.Now()
	key, _ := q.Get()
	q.Done(key)
	return time.Since(begin)
}

func TestClaim_addAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(name string, q clientgo.TypedRateLimitingInterface[string]) {
			defer q.ShutDown()
			for round := range 3 {
				q.AddAfter("default/web", time.Minute)
				pause := nextPause(q)
				t.Logf("%s：第 %d 次 AddAfter，等待了 %v", name, round+1, pause)
				if pause != time.Minute {
					t.Errorf("want %v", time.Minute)
				}
			}
		}
		hark, clientGo := defaultQueues()
		check("Hark", hark)
		check("client-go", clientGo)
	})
}

func TestClaim_backoffCap(t *testing.T) {
	const failures, longest = 20, 1000 * time.Second
	synctest.Test(t, func(t *testing.T) {
		check := func(name string, q clientgo.TypedRateLimitingInterface[string], first time.Duration) {
			defer q.ShutDown()
			var got, want []time.Duration
			for n := range failures {
				q.AddRateLimited("default/web")
				got = append(got, nextPause(q))
				want = append(want, min(first<<n, longest))
			}
			t.Logf("%s：依次等待 %v，封顶 %v 秒", name, got, slices.Max(got).Seconds())
			if !slices.Equal(got, want) {
				t.Errorf("want %v", want)
			}
		}
		hark, clientGo := defaultQueues()
		check("Hark", hark, 10*time.Millisecond)
		check("client-go", clientGo, 5*time.Millisecond)
	})
}

// After a restart 2,000 unchanged objects wait. Then one object changes.
// 重启之后，2,000 个没有变化的对象在排队，这时一个对象变了。
func TestClaim_changesFirst(t *testing.T) {
	for _, c := range []struct {
		name    string
		options workqueue.Options[string]
		want    time.Duration
	}{
		{"先进先出", workqueue.Options[string]{}, 200 * time.Second},
		{"变化优先", workqueue.Options[string]{Fair: true}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := workqueue.New(c.options)
			defer q.ShutDown()
			for i := range 2000 {
				q.AddWith(fmt.Sprint("default/old-", i), workqueue.AddOptions{Class: workqueue.Routine})
			}
			q.Add("default/new")

			begin := time.Now()
			for key, _ := q.Get(); key != "default/new"; key, _ = q.Get() {
				time.Sleep(100 * time.Millisecond) // the work
				q.Done(key)
			}
			waited := time.Since(begin)
			t.Logf("%s：default/new 等待了 %v 秒", c.name, waited.Seconds())
			if waited != c.want {
				t.Errorf("want %v", c.want)
			}
		})
	}
}
