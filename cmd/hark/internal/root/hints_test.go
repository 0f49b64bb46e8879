package root

import (
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/harktest"
)

// kubeconfigFlag returns the flag with which hints name the cluster's kubeconfig.
func (c *cluster) kubeconfigFlag() string {
	return " --kubeconfig " + console.QuotePath(c.kubeconfig)
}

func TestHints_repeatTheConnectionFlags(t *testing.T) {
	for _, test := range []struct {
		name, args string
		fault      harktest.Fault
		command    string
	}{
		{"forbidden", "pods", harktest.Fault{Resource: "pods", Code: 403}, "auth can-i list pods -n default"},
		{"forbidden for good", "pods -A --no-wait", harktest.Fault{Resource: "pods", Code: 403}, "auth can-i list pods -A"},
		{"unauthorized", "pods", harktest.Fault{Code: 401}, "auth whoami"},
		{"type is gone", "pods", harktest.Fault{Resource: "pods", Code: 404}, "api-resources"},
		{"unknown type", "widgets", harktest.Fault{}, "api-resources"},
		{"no watch", "bindings", harktest.Fault{}, "api-resources --verbs=list,watch"},
		{"unknown namespace", "pods -n none", harktest.Fault{}, "get namespaces"},
		{"invalid namespace", "pods -n a%b", harktest.Fault{}, "get namespaces"},
	} {
		for _, lang := range []string{"en", "zh"} {
			t.Run(test.name+" "+lang, func(t *testing.T) {
				c := newCluster(t, harktest.Options{})
				if test.fault.Code != 0 {
					c.Inject(test.fault)
				}

				hark := c.watch(append(strings.Fields(test.args), "--as", "bob", "--lang", lang)...)
				hark.says("try: ")
				want := "kubectl " + test.command + c.kubeconfigFlag() + " --as bob"
				if !strings.Contains(hark.err.String(), want) {
					t.Errorf("no %q in\n%s", want, hark.err)
				}
			})
		}
	}
}

func TestHints_quoteValuesAndLeaveOutCredentials(t *testing.T) {
	home(t)
	address := "127.0.0.1:" + closedPort(t)
	server := " --server https://" + address

	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"--request-timeout", "5s", "--as", ""}, server},
		{[]string{"--token", "hunter2"}, server + " --token TOKEN"},
		{[]string{"-s", "https://ann:hunter2@" + address}, " --server https://USER:PASSWORD@" + address},
		{[]string{"-s", "https://" + address + "/?token=hunter2"}, " --server URL"},
		{[]string{"--insecure-skip-tls-verify"}, server + " --insecure-skip-tls-verify=true"},
		{
			[]string{"--as-group", "a,b", "--as-group", "$(id)", "--as", "Ann O'Neil", "--as-uid", "7"},
			server + ` --as 'Ann O'\''Neil' --as-uid 7 --as-group a,b --as-group '$(id)'`,
		},
	} {
		args := append([]string{"hark", "watch", "pods", "-s", "https://" + address}, test.args...)
		got := run(t.Context(), nil, args...)
		want := "\ntry: kubectl cluster-info" + test.want + ", to see"
		if !strings.Contains(got.err, want) || strings.Contains(got.err, "hunter2") {
			t.Errorf("%q: want %q and no credential in\n%s", test.args, want, got.err)
		}
	}
}

func TestHints_listContextsWithOnlyTheKubeconfig(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods", "--context", "none", "--as", "bob")
	hark.says("\ntry: kubectl config get-contexts" + c.kubeconfigFlag() + "\n")
}

func TestManifest_repeatsTheConnectionFlagsInEachCommand(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig, "--as", "bob",
		"--token", "hunter2", "cm", "--namespace-selector", "a=b", "--image", "i", "--", "./x")
	flags := c.kubeconfigFlag() + " --token TOKEN --as bob"

	// There are two commands to delete. The one that binds a role and the two that
	// forward the ports are printed twice.
	all := got.out + got.err
	if n := strings.Count(all, flags); n != 8 || strings.Contains(all, "hunter2") {
		t.Errorf("%q occurs %d times; want 8, and no token:\n%s", flags, n, all)
	}
}
