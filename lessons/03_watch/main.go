// Command 03_watch prints the changes of the pods in a namespace. See
// ../README.md.
//
// 本程序打印一个 namespace 里 Pod 的变化。见 ../README.zh.md。
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/lessons/internal/cluster"
)

// resyncPeriod is the interval at which the handler gets all objects of the
// cache again.
//
// 每隔 resyncPeriod，回调会再次收到缓存里的全部对象。
const resyncPeriod = 30 * time.Second

// An engine is one of the two versions of the lesson. It watches the pods of a
// namespace until ctx ends, and calls printLine for each event.
//
// engine 是本课的两个版本之一。它监听 Pod，每个事件调用一次 printLine，直到 ctx 结束。
type engine func(
	ctx context.Context, cfg *rest.Config, namespace string, printLine func(line string),
) error

// engines has the values of the flag -engine.
// engines 是 -engine 参数的可选值。
var engines = map[string]engine{
	"hark":      watchWithHark,
	"client-go": watchWithClientGo,
}

func main() {
	log.SetFlags(0)
	name := flag.String("engine", "hark", "使用哪个库：hark 或 client-go")
	namespace := flag.String("n", "default", "要监听的 namespace")
	flag.Parse()
	watchPods, ok := engines[*name]
	if !ok {
		log.Fatalf("没有名为 %q 的实现，试试 -engine hark", *name)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	cfg, err := cluster.Config(ctx, *namespace)
	if err != nil {
		log.Fatal(err)
	}

	fmt.Printf("监听 namespace=%s 的 Pod 事件，Ctrl+C 退出\n", *namespace)
	if err := watchPods(ctx, cfg, *namespace, func(line string) { fmt.Println(line) }); err != nil {
		log.Fatal(err)
	}
}

// formatEvent returns a line such as "[15:46:41] Added    default/tmp".
// formatEvent 生成 "[15:46:41] Added    default/tmp" 这样的一行。
func formatEvent(event string, pod *corev1.Pod) string {
	now := time.Now().Format(time.TimeOnly)
	return fmt.Sprintf("[%s] %-8s %s/%s", now, event, pod.Namespace, pod.Name)
}

// formatUpdate returns the line for an update, with the pod's new phase.
// formatUpdate 生成更新事件的那一行，带上 Pod 新的 phase。
func formatUpdate(old, pod *corev1.Pod) string {
	line := formatEvent("Modified", pod) + " phase=" + string(pod.Status.Phase)

	// A resync repeats the cached object, so its version is unchanged.
	// resync 重发缓存里的对象，所以版本不变。
	if old.ResourceVersion == pod.ResourceVersion {
		line += " (resync)"
	}
	return line
}
