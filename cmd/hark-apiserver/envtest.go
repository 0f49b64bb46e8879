package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
)

// runEnvtest is "hark-apiserver envtest path".
func (s *session) runEnvtest(args []string) error {
	flags := s.newFlagSet()
	folder := flags.String("dir", "", s.localize("Directory for the programs; by default in your cache", "存放程序的目录；默认在用户缓存目录中"))
	help := s.localize(`Run the tests of an operator without etcd and kube-apiserver. Tests that use
controller-runtime's envtest start these two programs from the directory in
KUBEBUILDER_ASSETS. "hark-apiserver envtest path" prints a directory with two programs of the same
names, which are an API server in memory. Nothing is downloaded, and the server is ready
in a fraction of a second.

Custom resources are validated by their schemas, and webhooks are called. These parts
are missing: permissions (RBAC), validation of all fields of built-in kinds, aggregated
API servers. Before a release, run the tests with the real programs, too.

Examples:
  KUBEBUILDER_ASSETS=$(hark-apiserver envtest path) go test ./...`,
		`测试 operator，无需 etcd 和 kube-apiserver。使用 controller-runtime envtest 的测试会从
KUBEBUILDER_ASSETS 指定的目录启动这两个程序。"hark-apiserver envtest path" 输出一个目录，其中的同名程序
是内存中的 API server：无需下载，不到一秒就绪。

自定义资源按 schema 校验，webhook 会被调用。不包含：权限（RBAC）、内置类型全部字段的校验、
聚合 API server。发布之前，请再用真实的程序运行一遍测试。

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
	if kubectl, err = filepath.Abs(kubectl); err != nil || filepath.Dir(kubectl) == folder {
		return
	}
	link := filepath.Join(folder, filepath.Base(kubectl))
	_ = os.Remove(link)
	_ = os.Symlink(kubectl, link) // tests that need kubectl report that it is missing
}
