package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
)

// Each test shows one claim of the chapter, in virtual time: go test -v -run Claim

func TestClaim_sharedWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, f := startFactory(t)
		var printed output
		for range 3 { // each user asks the factory for its informer
			addHandler(t, f, func(pod *corev1.Pod) { printed.print("回调收到 " + pod.Name) })
		}
		must(t, server.Create(t.Context(), pod("tmp")))
		synctest.Wait()
		for _, r := range server.Requests() {
			if r.Verb == "watch" {
				printed.print("服务器收到 watch " + r.Resource)
			}
		}
		printed.logAndCheck(t, "回调收到 tmp", "回调收到 tmp", "回调收到 tmp", "服务器收到 watch pods")
	})
}

func TestClaim_listThenWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		must(t, server.Create(t.Context(), pod("old")))
		var printed output
		config := server.Config()
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return requestPrinter{next, &printed} })
		client, err := kube.New(config, kube.Options{})
		must(t, err)
		t.Cleanup(client.CloseIdle)
		f := informer.NewFactory(client, informer.Options{Logger: slog.New(slog.DiscardHandler)})
		start(t, func(ctx context.Context) { _ = f.Run(ctx) })
		addHandler(t, f, func(pod *corev1.Pod) { printed.print("回调收到 " + pod.Name) })
		printed.logAndCheck(t, "请求：全量，然后继续监听", "回调收到 old")

		time.Sleep(time.Minute)
		t.Log("连接断开")
		server.CloseWatches()
		time.Sleep(time.Second)
		must(t, server.Create(t.Context(), pod("new")))
		time.Sleep(time.Minute)
		printed.logAndCheck(t, "请求：从上次的版本继续监听", "回调收到 new")

		t.Log("连接再次断开；期间创建了 missed，服务器也丢弃了历史")
		lift := server.Inject(harktest.Fault{Verb: "watch", Delay: time.Second})
		server.CloseWatches()
		synctest.Wait()
		must(t, server.Create(t.Context(), pod("missed")))
		server.Compact()
		time.Sleep(time.Minute)
		lift()
		printed.logAndCheck(t, "请求：从上次的版本继续监听", "请求：全量，然后继续监听", "回调收到 missed")
	})
}

// requestPrinter prints what each request for pods asks for.
type requestPrinter struct {
	next    http.RoundTripper
	printed *output
}

func (p requestPrinter) WrappedRoundTripper() http.RoundTripper { return p.next }

func (p requestPrinter) RoundTrip(r *http.Request) (*http.Response, error) {
	switch query := r.URL.Query(); {
	case !strings.HasSuffix(r.URL.Path, "/pods"):
	case query.Has("sendInitialEvents"):
		p.printed.print("请求：全量，然后继续监听")
	case query.Has("watch"):
		p.printed.print("请求：从上次的版本继续监听")
	default:
		p.printed.print("请求：List")
	}
	return p.next.RoundTrip(r)
}

func TestClaim_slowCallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, f := startFactory(t)
		var slow, quick output
		begin := time.Now()
		addHandler(t, f, func(pod *corev1.Pod) {
			slow.print(fmt.Sprintf("慢回调在 %v 收到 %s", time.Since(begin), pod.Name))
			time.Sleep(time.Second) // work that belongs in a worker
		})
		addHandler(t, f, func(pod *corev1.Pod) {
			quick.print(fmt.Sprintf("快回调在 %v 收到 %s", time.Since(begin), pod.Name))
		})
		for _, name := range []string{"a", "b", "c"} {
			must(t, server.Create(t.Context(), pod(name)))
		}
		time.Sleep(time.Minute)
		slow.logAndCheck(t, "慢回调在 0s 收到 a", "慢回调在 1s 收到 b", "慢回调在 2s 收到 c")
		quick.logAndCheck(t, "快回调在 0s 收到 a", "快回调在 0s 收到 b", "快回调在 0s 收到 c")
	})
}

// A plain watch ends with ERROR if its version has expired. An informer lists again in this case.
func TestClaim_errorEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		old := pod("old")
		must(t, server.Create(t.Context(), old))
		must(t, server.Create(t.Context(), pod("new")))
		server.Compact() // the server forgets its history
		pods := kubernetes.NewForConfigOrDie(server.Config()).CoreV1().Pods("default")
		stream, err := pods.Watch(t.Context(), metav1.ListOptions{ResourceVersion: old.ResourceVersion})
		must(t, err)
		defer stream.Stop()
		var printed output
		for event := range stream.ResultChan() {
			printed.print(fmt.Sprintf("事件 %s，原因 %s", event.Type, apierrors.ReasonForError(apierrors.FromObject(event.Object))))
		}
		printed.logAndCheck(t, "事件 ERROR，原因 Expired")
	})
}

func TestClaim_tombstone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, f := startFactory(t)
		var withHark, withClientGo output
		pods, err := informer.For[corev1.Pod](t.Context(), f)
		must(t, err)
		_, err = pods.AddHandler(informer.Handler[corev1.Pod]{OnEvent: func(e informer.Event) {
			if e.Type == EventDeleted {
				withHark.print(fmt.Sprintf("Hark 收到 %s FinalStateUnknown=%t", e.Key.Name, e.FinalStateUnknown))
			}
		}})
		must(t, err)
		clientGo, err := BuildInformer(kubernetes.NewForConfigOrDie(server.Config()), "default")
		must(t, err)
		_, err = clientGo.AddEventHandler(cache.ResourceEventHandlerFuncs{
			DeleteFunc: func(obj any) { withClientGo.print(fmt.Sprintf("client-go 收到 %T", obj)) },
		})
		must(t, err)
		start(t, clientGo.RunWithContext)
		must(t, server.Create(t.Context(), pod("online")))
		must(t, server.Create(t.Context(), pod("offline")))
		time.Sleep(time.Second)

		t.Log("先删除 online，再断线并删除 offline，最后重连")
		must(t, server.Delete(t.Context(), pod("online")))
		time.Sleep(time.Second)
		reconnect := server.Inject(harktest.Fault{Refuse: true})
		server.Restart(harktest.RestartOptions{}) // breaks the watches
		must(t, server.Delete(t.Context(), pod("offline")))
		server.Compact() // the watches cannot resume, so the informers list again
		reconnect()
		time.Sleep(time.Minute)
		withClientGo.logAndCheck(t, "client-go 收到 *v1.Pod", "client-go 收到 cache.DeletedFinalStateUnknown")
		withHark.logAndCheck(t, "Hark 收到 online FinalStateUnknown=false", "Hark 收到 offline FinalStateUnknown=true")
	})
}

// DeltaFIFO groups the changes of an object, and keeps each of them.
func TestClaim_deltaFIFO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fifo := cache.NewDeltaFIFOWithOptions(cache.DeltaFIFOOptions{})
		t.Log("放入：Added a、Added b、Updated a、Deleted a")
		must(t, errors.Join(fifo.Add(pod("a")), fifo.Add(pod("b")), fifo.Update(pod("a")), fifo.Delete(pod("a"))))
		var printed output
		for range 2 {
			_, err := fifo.Pop(func(popped any, _ bool) error {
				var changes []string
				for _, delta := range popped.(cache.Deltas) {
					changes = append(changes, fmt.Sprint(delta.Type, " ", delta.Object.(*corev1.Pod).Name))
				}
				printed.print("取出：" + strings.Join(changes, "、"))
				return nil
			})
			must(t, err)
		}
		printed.logAndCheck(t, "取出：Added a、Updated a、Deleted a", "取出：Added b")
	})
}

func TestClaim_deltaQueueOfHark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, f := startFactory(t)
		pods, err := informer.For[corev1.Pod](t.Context(), f)
		must(t, err)
		var roomy, full output
		for printed, maxPending := range map[*output]int{&roomy: 0, &full: -1} {
			registration, err := pods.AddHandler(informer.Handler[corev1.Pod]{MaxPending: maxPending, OnEvent: func(e informer.Event) {
				printed.print(fmt.Sprint(e.Type, " ", e.Key.Name))
				time.Sleep(time.Second) // so the next changes must wait
			}})
			must(t, err)
			must(t, registration.WaitSync(t.Context()))
		}
		must(t, server.Create(t.Context(), pod("busy")))
		synctest.Wait()
		t.Log("回调正忙时：创建 a，创建 b，修改 a 两次，删除 b")
		a, b := pod("a"), pod("b")
		must(t, errors.Join(server.Create(t.Context(), a), server.Create(t.Context(), b)))
		for _, value := range []string{"1", "2"} {
			must(t, server.Change(t.Context(), a, func() { a.Labels = map[string]string{"n": value} }))
		}
		must(t, server.Delete(t.Context(), b))
		time.Sleep(time.Minute)
		t.Log("队列有空位：每个变化都送达")
		roomy.logAndCheck(t, "ADDED busy", "ADDED a", "ADDED b", "MODIFIED a", "MODIFIED a", "DELETED b")
		t.Log("队列已满：同一个对象的变化被合并")
		full.logAndCheck(t, "ADDED busy", "ADDED a")
	})
}

// startFactory runs a server and a factory until the test ends.
func startFactory(t *testing.T) (*harktest.Server, *informer.Factory) {
	server := harktest.StartWith(t, harktest.Options{InMemory: true})
	client, err := kube.New(server.Config(), kube.Options{})
	must(t, err)
	t.Cleanup(client.CloseIdle)
	f := informer.NewFactory(client, informer.Options{Logger: slog.New(slog.DiscardHandler)})
	start(t, func(ctx context.Context) { _ = f.Run(ctx) })
	return server, f
}

// addHandler adds a handler for new pods, and waits for the first list.
func addHandler(t *testing.T, f *informer.Factory, onAdd func(*corev1.Pod)) {
	pods, err := informer.For[corev1.Pod](t.Context(), f)
	must(t, err)
	registration, err := pods.AddHandler(informer.Handler[corev1.Pod]{OnAdd: onAdd})
	must(t, err)
	must(t, registration.WaitSync(t.Context()))
}

// logAndCheck logs the printed lines and compares them.
func (p *output) logAndCheck(t *testing.T, want ...string) {
	t.Helper()
	got := strings.Join(p.take(), "\n")
	t.Log("\n" + got)
	if got != strings.Join(want, "\n") {
		t.Errorf("want %q", want)
	}
}
