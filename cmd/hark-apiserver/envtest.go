package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
	"github.com/gocampus/hark/cmd/hark-apiserver/internal/server"
)

// runKubeAPIServer is the program under the name kube-apiserver.
func runKubeAPIServer(ctx context.Context, args []string) error {
	running, err := server.Start(ctx, server.Options{Flags: args, Log: true})
	if ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	return running.Wait(ctx)
}

// runEnvtest is "hark-apiserver envtest path".
func (s *session) runEnvtest(args []string) error {
	flags := s.newFlagSet()
	folder := flags.String("dir", "", s.localize("Directory for the programs; by default in your cache", "存放程序的目录；默认在用户缓存目录中"))
	help := s.localize(`Run the tests of an operator without etcd and kube-apiserver. Tests that use
controller-runtime's envtest start these two programs from the directory in
KUBEBUILDER_ASSETS. "hark-apiserver envtest path" prints a directory with two programs of the same
names. They are the code of kube-apiserver 1.37 over a store in memory: validation,
permissions, admission and webhooks are Kubernetes' own. Nothing is downloaded.

A suite that sets DownloadBinaryAssets ignores KUBEBUILDER_ASSETS. To see which server
ran, set HARK_ENVTEST_LOG to the absolute path of a file: each server adds a line.
HARK_ENVTEST=real runs the real programs from the directory in HARK_ENVTEST_ASSETS.

Examples:
  KUBEBUILDER_ASSETS=$(hark-apiserver envtest path) go test ./...`,
		`测试 operator，无需 etcd 和 kube-apiserver。使用 controller-runtime envtest 的测试会从
KUBEBUILDER_ASSETS 指定的目录启动这两个程序。"hark-apiserver envtest path" 输出一个目录，其中的同名程序
运行 kube-apiserver 1.37 的代码，数据存放在内存中：校验、权限、准入和 webhook 都是 Kubernetes
自己的实现。无需下载。

设置了 DownloadBinaryAssets 的测试会忽略 KUBEBUILDER_ASSETS。想确认运行的是哪个服务器，
可把 HARK_ENVTEST_LOG 设为一个文件的绝对路径：每启动一个服务器就追加一行。
HARK_ENVTEST=real 改为运行 HARK_ENVTEST_ASSETS 目录中的真实程序。

示例：
  KUBEBUILDER_ASSETS=$(hark-apiserver envtest path) go test ./...`)
	if err := s.parseFlags(flags, args, "envtest path", help); err != nil {
		return err
	}
	return s.installEnvtestBinaries(*folder)
}

// installEnvtestBinaries creates the programs that tests start, and prints their directory.
func (s *session) installEnvtestBinaries(folder string) error {
	const try = "hark-apiserver envtest path --dir FOLDER"
	if folder == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return newFailure(err.Error(), try)
		}
		folder = filepath.Join(cache, "hark-apiserver", "envtest")
	}
	folder, err := filepath.Abs(folder)
	if err != nil {
		return err
	}
	// Tests would only report that etcd did not start.
	if err := binaries.CheckReal(); err != nil {
		return err
	}
	if err := binaries.CreateLinks(folder); err != nil {
		return newFailure(err.Error(), try)
	}
	linkKubectl(folder)
	_, err = fmt.Fprintln(s.out, folder)
	return err
}

// linkKubectl links the kubectl of the PATH beside the servers, because some tests
// call it there.
func linkKubectl(folder string) {
	kubectl, err := exec.LookPath("kubectl")
	if err != nil {
		return
	}
	kubectl, err = filepath.Abs(kubectl)
	if err != nil || filepath.Dir(kubectl) == folder {
		return
	}
	link := filepath.Join(folder, filepath.Base(kubectl))
	_ = os.Remove(link)
	_ = os.Symlink(kubectl, link) // tests that need kubectl report that it is missing
}
