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
	observedAt map[string]time.Time // when each change was observed, by its name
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

// versionID returns the name of a change to a version, and deletionID the name of a deletion.
// versionID 和 deletionID 分别为修改和删除命名。
func versionID(k watch.Key, resourceVersion string) string { return k.String() + "@" + resourceVersion }
func deletionID(k watch.Key) string                        { return k.String() + " gone" }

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
		for k, v := range now {
			if before[k] != v {
				o.record(versionID(k, v))
			}
		}
		for k := range before {
			if _, there := now[k]; !there {
				o.record(deletionID(k))
			}
		}
		before = now
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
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
		versions[watch.Key{Namespace: pod.Namespace, Name: pod.Name}] = pod.ResourceVersion
	}
	return versions, nil
}

// watchPods gets changes from an informer.
// watchPods 从 informer 接收变化。
func (o *observer) watchPods(ctx context.Context) error {
	f := informer.NewFactory(o.client, informer.Options{Namespaces: informer.NamedNamespaces(namespace)})
	pods, err := informer.For[corev1.Pod](ctx, f)
	if err != nil {
		return err
	}
	key := func(pod *corev1.Pod) watch.Key { return watch.Key{Namespace: pod.Namespace, Name: pod.Name} }
	if _, err := pods.AddHandler(informer.Handler[corev1.Pod]{
		OnAdd:    func(pod *corev1.Pod) { o.record(versionID(key(pod), pod.ResourceVersion)) },
		OnUpdate: func(_, pod *corev1.Pod) { o.record(versionID(key(pod), pod.ResourceVersion)) },
		OnDelete: func(pod *corev1.Pod) { o.record(deletionID(key(pod))) },
	}); err != nil {
		return err
	}
	return f.Run(ctx)
}

// ignoreCanceled returns err, or nil if err is the end of ctx.
// ignoreCanceled 忽略 ctx 结束引起的错误。
func ignoreCanceled(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// countBytes returns a configuration whose connections add the bytes that they read
// to n.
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
		return countedConn{conn, n}, nil
	}
	return cfg
}

type countedConn struct {
	net.Conn
	n *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.n.Add(int64(n))
	return n, err
}
