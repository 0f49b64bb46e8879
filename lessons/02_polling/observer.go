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

// observer notes when it learns of each change of a pod, either by poll or by
// watchPods. It has its own connection, so that its traffic can be counted.
//
// observer 通过 poll 或 watchPods 观察 Pod，记下发现每个变化的时间。
// 它使用独立的连接，以便统计流量。
type observer struct {
	pods   corev1client.PodInterface // for poll / 供 poll 使用
	client *kube.Client              // for watchPods / 供 watchPods 使用
	bytes  atomic.Int64              // received by both / 两者收到的字节数

	// observedAt has the time at which each change was observed, keyed by its
	// versionID or deletionID. mu guards it.
	//
	// observedAt 是发现每个变化的时间，以 versionID 或 deletionID 为 key，由 mu 保护。
	mu         sync.Mutex
	observedAt map[string]time.Time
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

// deletionID identifies the deletion of a pod. It has no version, because polling
// sees only that the pod is missing.
//
// deletionID 为一次删除命名。它不含版本，因为轮询只能看到 Pod 不见了。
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

// poll lists all pods once per period and compares them with the last list, until
// ctx ends or a list fails.
//
// poll 每个周期 List 全部 Pod，与上一次的结果比较，直到 ctx 结束或 List 失败。
func (o *observer) poll(ctx context.Context, period time.Duration) error {
	tick := time.NewTicker(period)
	defer tick.Stop()

	before := map[watch.Key]string{}
	for {
		current, err := o.list(ctx)
		if err != nil {
			return ignoreCanceled(ctx, err)
		}
		o.recordDifferences(before, current)
		before = current

		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// recordDifferences records the changes that two successive lists reveal. A
// version that came and went between the lists is in neither, and so is missed.
//
// recordDifferences 记录前后两次 List 之间的差异。在两次之间出现又消失的版本会被漏掉。
func (o *observer) recordDifferences(before, current map[watch.Key]string) {
	for k, version := range current {
		if before[k] != version {
			o.record(versionID(k, version))
		}
	}

	for k := range before {
		if _, exists := current[k]; !exists {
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

// watchPods records the changes that an informer reports, until ctx ends.
// watchPods 记录 informer 报告的变化，直到 ctx 结束。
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

// countedConn adds the bytes that it reads to received.
// countedConn 把读到的字节数累加到 received。
type countedConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}
