// Command 02_polling measures the costs and the missed changes of polling and of a
// watch. It needs no cluster. See ../README.md.
//
// 本程序测量轮询和 Watch 的开销与漏掉的变化，不需要集群。见 ../README.zh.md。
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/gocampus/hark/harktest"
)

func main() {
	log.SetFlags(0)

	// -period is the time between two polls, and -for is how long to measure.
	// -period 是轮询间隔，-for 是测量时长。
	period := flag.Duration("period", 5*time.Second, "轮询间隔")
	duration := flag.Duration("for", 30*time.Second, "测量时长")
	flag.Parse()
	if *period <= 0 {
		log.Fatal("-period 必须大于 0，试试 -period 5s")
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	// The API server runs inside this process.
	// API server 就在本进程里运行。
	server, err := harktest.New(harktest.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()

	fmt.Printf("测量 %v：同样的变化，一边每 %v 轮询一次，一边 Watch …\n\n", *duration, *period)
	changes, polled, watched, err := measure(ctx, server, *period, *duration)
	if err != nil {
		log.Fatal(err)
	}
	printTable(changes, polled, watched)
}

// printTable prints the figures of polling and of the watch side by side. The
// rows are the mean delay, the data received, and how many of all changes were
// missed. The labels are padded by hand, because a Chinese character takes two
// columns, and fmt counts it as one.
//
// printTable 并排打印轮询和 Watch 的测量结果。一个汉字占两列，fmt 却只算一列，所以行首手工对齐。
func printTable(changes int, polled, watched figures) {
	fmt.Printf("               %12s %12s\n", "poll", "watch")
	fmt.Printf("平均延迟       %12v %12v\n", round(polled.Delay), round(watched.Delay))
	fmt.Printf("收到的数据     %12s %12s\n", kib(polled.Bytes), kib(watched.Bytes))
	fmt.Printf("漏掉的变化     %12s %12s\n",
		fraction(polled.Missed, changes), fraction(watched.Missed, changes))
}

func round(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }

func kib(bytes int64) string { return fmt.Sprintf("%d KiB", bytes>>10) }

func fraction(part, whole int) string { return fmt.Sprintf("%d/%d", part, whole) }
