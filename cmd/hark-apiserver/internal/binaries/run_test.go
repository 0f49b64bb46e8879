package binaries_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
)

// TestMain also runs the test binary as one of the programs, by its name.
func TestMain(m *testing.M) {
	if binaries.ProgramName(os.Args) == "" {
		os.Exit(m.Run())
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	os.Exit(binaries.Run(ctx, os.Args, os.Stdout, os.Stderr))
}

func TestCalled(t *testing.T) {
	for program, want := range map[string]string{"/a/etcd": "etcd", "kube-apiserver": "kube-apiserver", "/a/hark": "", "etcdctl": ""} {
		if got := binaries.ProgramName([]string{program}); got != want {
			t.Errorf("Called(%s) = %q; want %q", program, got, want)
		}
	}
	if got := binaries.ProgramName(nil); got != "" {
		t.Errorf("Called() = %q", got)
	}
}

// freePort returns a port that nothing listens on.
func freePort(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	return port
}

// start starts a program from a folder, and waits until a URL responds.
func start(t *testing.T, client *http.Client, url, program string, args ...string) (stderr *bytes.Buffer, end func()) {
	t.Helper()
	stderr = &bytes.Buffer{}
	cmd := exec.Command(program, args...)
	cmd.Stderr = stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	end = func() {
		_ = cmd.Process.Signal(syscall.SIGKILL)
		_ = cmd.Wait()
	}
	t.Cleanup(end)
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		response, err := client.Get(url)
		if err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return stderr, end
			}
		}
		if time.Now().After(deadline) {
			end()
			t.Fatalf("%s does not answer: %v; it wrote %s", url, err, stderr)
		}
	}
}

// writeCertificate writes a certificate for 127.0.0.1, with the file names of envtest.
func writeCertificate(t *testing.T, folder string) *x509.CertPool {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	for name, block := range map[string]*pem.Block{"apiserver.crt": {Type: "CERTIFICATE", Bytes: der}, "apiserver.key": {Type: "PRIVATE KEY", Bytes: key}} {
		if err := os.WriteFile(filepath.Join(folder, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pool := x509.NewCertPool()
	certificate, _ := x509.ParseCertificate(der)
	pool.AddCert(certificate)
	return pool
}

func TestMake_makesProgramsThatRunAsEnvtestStartsThem(t *testing.T) {
	folder, certs := t.TempDir(), t.TempDir()
	for range 2 { // the second time the programs exist
		if err := binaries.CreateLinks(folder); err != nil {
			t.Fatal(err)
		}
	}
	entries, err := os.ReadDir(folder)
	if err != nil || len(entries) != 2 {
		t.Fatalf("the folder has %v, %v; want the two programs", entries, err)
	}
	help, err := exec.Command(filepath.Join(folder, "kube-apiserver"), "--help").Output()
	if err != nil || strings.Contains(string(help), "--insecure-port") {
		t.Errorf("--help = %s, %v; want no flag of old versions", help, err)
	}

	port := freePort(t)
	start(t, http.DefaultClient, "http://127.0.0.1:"+port+"/health", filepath.Join(folder, "etcd"),
		"--data-dir="+t.TempDir(), "--listen-client-urls=http://127.0.0.1:"+port, "--advertise-client-urls=http://127.0.0.1:"+port,
		"--listen-peer-urls=http://localhost:0", "--unsafe-no-fsync=true")

	pool := writeCertificate(t, certs)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
	secure := freePort(t)
	stderr, end := start(t, client, "https://127.0.0.1:"+secure+"/healthz", filepath.Join(folder, "kube-apiserver"),
		"--cert-dir="+certs, "--bind-address=127.0.0.1", "--secure-port="+secure, "--etcd-servers=http://127.0.0.1:"+port,
		"--authorization-mode=RBAC", "--disable-admission-plugins=ServiceAccount", "--allow-privileged=true",
		"--runtime-config=api/beta=true", "--runtime-config=made.up/v1=true", "--feature-gates", "Some=true")
	end()
	notices := strings.Split(strings.TrimSpace(stderr.String()), "\n")
	if len(notices) != 2 || !slices.ContainsFunc(notices, func(n string) bool { return strings.Contains(n, "--feature-gates=Some=true does nothing") }) ||
		!slices.ContainsFunc(notices, func(n string) bool { return strings.Contains(n, "made.up/v1=true does nothing") }) {
		t.Errorf("stderr = %q; want notices about the two ignored flags only", notices)
	}
}

func TestRun_rejectsUnsupportedArguments(t *testing.T) {
	for _, args := range [][]string{
		{"etcd", "data"},
		{"etcd", "--listen-client-urls=127.0.0.1"},
		{"etcd", "--listen-client-urls=https://127.0.0.1:0"},
		{"kube-apiserver", "--secure-port=70000"},
		{"kube-apiserver", "--secure-port=0", "--tls-cert-file=/none", "--tls-private-key-file=/none"},
	} {
		var stderr bytes.Buffer
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		if code := binaries.Run(ctx, args, &stderr, &stderr); code != 1 || stderr.Len() == 0 {
			t.Errorf("%v ended with %d and wrote %q; want 1 and a reason", args, code, stderr.String())
		}
		cancel()
	}
}

func TestRun_becomesTheRealProgram(t *testing.T) {
	folder, assets := t.TempDir(), t.TempDir()
	if err := binaries.CreateLinks(folder); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HARK_ENVTEST", "real")
	t.Setenv("HARK_ENVTEST_ASSETS", assets)
	if err := binaries.CheckReal(); err == nil {
		t.Error("CheckReal finds programs in an empty folder")
	}
	run := func() string {
		cmd := exec.Command(filepath.Join(folder, "etcd"), "--help")
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	if out := run(); !strings.Contains(out, "no real kube-apiserver or etcd was found") {
		t.Errorf("without it: %s", out)
	}
	if err := os.WriteFile(filepath.Join(assets, "etcd"), []byte("#!/bin/sh\necho real $1\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if out := run(); out != "real --help\n" {
		t.Errorf("out = %q; want that of the real program", out)
	}
}
