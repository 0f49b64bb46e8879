package main

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// observer observes the pods over its own connection, whose bytes are counted.
// observer 用独立的连接观察 Pod，并统计流量。
type observer struct {
	pods   corev1client.PodInterface
	client *kube.Client
	bytes  atomic.Int64 // received from the server

	// mu guards observedAt.
	mu         sync.Mutex
	observedAt map[string]time.Time // keyed by versionID or deletionID
}

func newObserver(cfg *rest.Config) (*observer, error) {
	o := &observer{observedAt: map[string]time.Time{}}
	client, err := kube.New(countBytes(cfg, &o.bytes), kube.Options{})
	if err != nil {
		return nil, err
	}
	core, err := corev1client.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return nil, err
	}

	o.pods = core.Pods(namespace)
	o.client = client
	return o, nil
}

// versionID identifies the change that produced a version of a pod.
// versionID 为一次修改命名。
func versionID(k watch.Key, resourceVersion string) string {
	return k.String() + "@" + resourceVersion
}

// deletionID identifies the deletion of a pod.
// deletionID 为一次删除命名。
func deletionID(k watch.Key) string { return k.String() + " gone" }

func keyOf(pod *corev1.Pod) watch.Key {
	return watch.Key{Namespace: pod.Namespace, Name: pod.Name}
}

// record notes that a change was observed just now.
// record 记下发现这个变化的时间。
func (o *observer) record(change string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.observedAt[change] = time.Now()
}

// poll lists all pods once per period and compares them with the last list.
// poll 每个周期 List 全部 Pod，与上一次的结果比较。
func (o *observer) poll(ctx context.Context, period time.Duration) error {
	tick := time.NewTicker(period)
	defer tick.Stop()

	before := map[watch.Key]string{}
	for {
		now, err := o.list(ctx)
		if err != nil {
			return ignoreCanceled(ctx, err)
		}
		o.recordDifferences(before, now)
		before = now

		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// recordDifferences records the changes that two successive lists reveal.
// recordDifferences 记录前后两次 List 之间的差异。
func (o *observer) recordDifferences(before, now map[watch.Key]string) {
	for k, version := range now {
		if before[k] != version {
			o.record(versionID(k, version))
		}
	}

	for k := range before {
		if _, exists := now[k]; !exists {
			o.record(deletionID(k))
		}
	}
}

// list returns the version of each pod.
// list 返回每个 Pod 的版本。
func (o *observer) list(ctx context.Context) (map[watch.Key]string, error) {
	list, err := o.pods.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}

	versions := map[watch.Key]string{}
	for _, pod := range list.Items {
		versions[keyOf(&pod)] = pod.ResourceVersion
	}
	return versions, nil
}

// watchPods gets changes from an informer.
// watchPods 从 informer 接收变化。
func (o *observer) watchPods(ctx context.Context) error {
	namespaces := informer.NamedNamespaces(namespace)
	f := informer.NewFactory(o.client, informer.Options{Namespaces: namespaces})
	pods, err := informer.For[corev1.Pod](ctx, f)
	if err != nil {
		return err
	}

	if _, err := pods.AddHandler(informer.Handler[corev1.Pod]{
		OnAdd:    func(pod *corev1.Pod) { o.record(versionID(keyOf(pod), pod.ResourceVersion)) },
		OnUpdate: func(_, pod *corev1.Pod) { o.record(versionID(keyOf(pod), pod.ResourceVersion)) },
		OnDelete: func(pod *corev1.Pod) { o.record(deletionID(keyOf(pod))) },
	}); err != nil {
		return err
	}
	return f.Run(ctx)
}

// ignoreCanceled returns err, or nil if ctx has ended.
// ignoreCanceled 忽略 ctx 结束引起的错误。
func ignoreCanceled(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// countBytes returns a configuration whose connections add the bytes that they
// read to n.
//
// countBytes 返回一份配置，它的连接把读到的字节数累加到 n。
func countBytes(cfg *rest.Config, n *atomic.Int64) *rest.Config {
	cfg = rest.CopyConfig(cfg)
	dial := cfg.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}

	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return countedConn{Conn: conn, received: n}, nil
	}
	return cfg
}

type countedConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}
