// Command 09_controller scales Deployments up to the number in their label
// min-replicas. See ../README.md.
//
// 本程序把 Deployment 扩容到标签 min-replicas 指定的副本数。见 ../README.zh.md。
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/lessons/internal/cluster"
)

// An engine is one of the two versions of the controller. It runs for a namespace
// until ctx ends, and calls printLine for each change that it makes and for each
// failure. Several workers may call printLine at the same time.
//
// engine 是控制器的两个版本之一。它一直运行到 ctx 结束，每次修改或失败都调用 printLine。
// 多个 worker 可能同时调用 printLine。
type engine func(
	ctx context.Context, cfg *rest.Config, namespace string, printLine func(line string),
) error

// engines has the values of the flag -engine.
// engines 是 -engine 参数的可选值。
var engines = map[string]engine{
	"hark":      controlWithHark,
	"client-go": controlWithClientGo,
}

func main() {
	log.SetFlags(0)
	name := flag.String("engine", "hark", "使用哪个库：hark 或 client-go")
	namespace := flag.String("n", "default", "要监听的 namespace")
	flag.Parse()
	control, ok := engines[*name]
	if !ok {
		log.Fatalf("没有名为 %q 的实现，试试 -engine hark", *name)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	cfg, err := cluster.Config(ctx, *namespace)
	if err != nil {
		log.Fatal(err)
	}

	fmt.Printf("控制 namespace=%s 中带 %s 标签的 Deployment，Ctrl+C 退出\n",
		*namespace, minReplicasLabel)
	printLine := func(line string) { fmt.Println(time.Now().Format("[15:04:05]"), line) }
	if err := control(ctx, cfg, *namespace, printLine); err != nil {
		log.Fatal(err)
	}
}
