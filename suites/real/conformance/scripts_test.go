//go:build linux

package conformance

import (
	"crypto/sha256"
	"debug/elf"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

const copyFlags = "--related all=secret/pull:n=ops --related namespace=secret/pull"

// createOptedIn creates namespaces that ask for a copy.
func (j jobs) createOptedIn(names ...string) {
	const namespace = `{"apiVersion":"v1","kind":"Namespace",` +
		`"metadata":{"name":%q,"labels":{"example.com/pull-secret":"true"}}}`
	for _, name := range names {
		j.output(fmt.Sprintf(namespace, name), "kubectl", "create", "-f", "-")
	}
}

// awaitCopy waits until the Secret "pull" has the type and value in want. If
// want is empty, it waits until the Secret is gone.
func (j jobs) awaitCopy(namespace, want string) {
	j.Helper()
	j.await(namespace+"/pull to be "+want, func() bool {
		var secrets corev1.SecretList
		j.get("secrets -n "+namespace, &secrets)
		if len(secrets.Items) == 0 {
			return want == ""
		}
		return fmt.Sprintf("%s %s", secrets.Items[0].Type, secrets.Items[0].Data["v"]) == want
	})
}

func TestCopySecret_changesOnlyItsCopies(t *testing.T) {
	j := startExample(t)
	j.createOptedIn("shop", "blog", "tenant")
	j.kubectl("-n tenant create secret generic pull --from-literal v=own")
	j.kubectl("-n default create secret generic pull --from-literal v=own")
	j.kubectl("-n default label secret pull example.com/copy-for=shop") // somebody has copied a copy

	start := j.install("copy-secret.sh")
	before := j.versions()
	pods := []*jobPod{start(), start()}
	j.awaitLog(pods, "namespaces/tenant ADDED | the Secret ops/pull is missing")
	j.awaitLog(pods, "namespaces/default ADDED: done")
	j.wantChanged(before)

	j.kubectl("-n ops create secret generic pull --from-literal v=one")
	j.awaitCopy("shop", "Opaque one")
	j.awaitLog(pods, "the namespace has its own Secret pull")

	j.kubectl("-n shop delete secret pull --wait=false")
	j.awaitCopy("shop", "Opaque one")

	j.kubectl(`-n ops patch secret pull -p {"stringData":{"v":"two"}}`)
	j.awaitCopy("shop", "Opaque two")

	j.kubectl("-n ops delete secret pull")
	j.awaitLog(pods, "namespaces/shop MODIFIED | the Secret ops/pull is missing")
	j.awaitCopy("shop", "Opaque two")

	j.kubectl("-n ops create secret generic pull --type example.com/other --from-literal v=three")
	j.awaitCopy("shop", "example.com/other three")
	j.awaitCopy("blog", "example.com/other three")

	stopPods(pods)
	j.kubectl("label namespace blog example.com/pull-secret-")
	pods = []*jobPod{start(), start()}
	j.awaitCopy("blog", "")
	stopPods(pods)
	j.wantChanged(before, "Namespace/blog", "Secret/ops/pull", "Secret/shop/pull")

	before = j.versions()
	for flags, want := range map[string]string{
		"namespaces": "use the flags in the header",
		"namespaces --related all=secret/pull:n=ops":                           "use the flags in the header",
		"secrets -A " + copyFlags:                                              "use the flags in the header",
		"namespaces --related all=secret/pull --related namespace=secret/pull": "ops/pull is missing",
		"namespaces -A --related all=secrets --related namespace=secrets,cm":   "has its own Secret",
		"namespaces --related all=secret/pull:n=ops --related namespace=cm":    "AlreadyExists",
	} {
		j.wantOutput(flags+" -- ./copy-secret.sh", want)
	}
	j.wantChanged(before)
}

func TestCopySecret_sparesASecretThatAppearsDuringItsRun(t *testing.T) {
	j := startExample(t)
	j.createOptedIn("update", "delete")
	j.kubectl("-n ops create secret generic pull --from-literal v=one")
	j.wantOutput("namespaces "+copyFlags+" -- ./copy-secret.sh", "secret/pull created")
	j.createOptedIn("create")
	j.kubectl(`-n ops patch secret pull -p {"stringData":{"v":"two"}}`)
	j.kubectl("label namespace delete example.com/pull-secret-")

	for _, name := range []string{"create", "update", "delete"} {
		j.wantConflict("namespace/"+name+" "+copyFlags, "copy-secret.sh", func() {
			j.kubectl("-n " + name + " delete secret pull --ignore-not-found")
			j.kubectl("-n " + name + " create secret generic pull --from-literal v=own")
		})
		j.awaitCopy(name, "Opaque own")
	}
}

func TestRestartOnChange_restartsOnlyForChangedData(t *testing.T) {
	j := startExample(t)
	const optIn = "example.com/restart-on-change=true"
	j.kubectl("create namespace tenant")

	// Both namespaces use the same names, but only the Deployment in default
	// opts in.
	for _, namespace := range []string{"default", "tenant"} {
		j.kubectl("-n " + namespace + " create configmap settings --from-literal V=one")
		j.kubectl("-n " + namespace + " create deployment web --image web")
		j.kubectl("-n " + namespace + " set env deployment/web --from configmap/settings")
	}
	j.kubectl("label deployment web " + optIn)
	j.kubectl("create configmap web --from-literal V=one") // named like the container, and not used

	state := func() (sums, restart string) {
		var web appsv1.Deployment
		j.get("deployment web", &web)
		sums = web.Annotations["example.com/config-checksums"]
		restart = web.Spec.Template.Annotations["example.com/restarted-after-version"]
		return sums, restart
	}

	// step makes a change, and waits for the new checksums.
	step := func(wantRestart bool, change func()) {
		t.Helper()
		sums, restart := state()
		change()
		j.await("new checksums", func() bool { now, _ := state(); return now != sums })
		if _, now := state(); (now != restart) != wantRestart {
			t.Errorf("the pods' annotation has gone from %q to %q; want a restart: %v",
				restart, now, wantRestart)
		}
	}
	setValue := func(name, value string) {
		j.kubectl(`patch configmap ` + name + ` -p {"data":{"V":"` + value + `"}}`)
	}

	start := j.install("restart-on-change.sh")
	j.kubectl(`-n tenant patch configmap settings -p {"data":{"V":"two"}}`)
	before := j.versions()
	var pods []*jobPod
	step(false, func() { pods = []*jobPod{start(), start()} })
	step(true, func() { setValue("settings", "two") })

	step(false, func() {
		setValue("web", "two")
		j.kubectl("label configmap settings a=b")
		const volume = `{"name":"v","configMap":{"name":"extra","optional":true}}`
		j.kubectl(`patch deployment web -p {"spec":{"template":{"spec":{"volumes":[` + volume + `]}}}}`)
	})
	step(true, func() { j.kubectl("create configmap extra --from-literal V=one") })

	stopPods(pods)
	step(true, func() {
		setValue("settings", "three")
		pods = []*jobPod{start(), start()}
	})
	stopPods(pods)
	j.wantChanged(before, "ConfigMap/default/extra", "ConfigMap/default/settings",
		"ConfigMap/default/web", "Deployment/default/web")

	const flags = "deployments -A --related referenced=configmaps"
	j.kubectl("delete configmap settings")
	before = j.versions()
	for flags, want := range map[string]string{
		flags:            "3 done",
		"deployments -A": "use the flags in the header",
		"deployments -A --related namespace=configmaps": "use the flags in the header",
		"deployments -A --related referenced=secrets":   "3 done",
		"configmaps --related referenced=configmaps":    "use the flags in the header",
	} {
		j.wantOutput(flags+" -- ./restart-on-change.sh", want)
	}
	j.wantChanged(before)

	setValue("extra", "two")
	j.wantConflict(flags+" -l "+optIn, "restart-on-change.sh", func() {
		j.kubectl("label deployment web example.com/restart-on-change-")
		before = j.versions()
	})
	j.wantOutput(flags+" -- ./restart-on-change.sh", "3 done")
	j.wantChanged(before)
}

const storeToken = "opensesame12"

// documentStore is the outside system of record.sh.
type documentStore struct {
	mu        sync.Mutex
	documents map[string]string
	// afterRead has documents that somebody else writes right after the next
	// read of their paths.
	afterRead map[string]string
}

func (s *documentStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()

	document, exists := s.documents[r.URL.Path]
	etag := fmt.Sprintf(`"%x"`, sha256.Sum256([]byte(document)))
	isUnwanted := exists && r.Header.Get("If-None-Match") == "*"
	isChanged := r.Header.Get("If-Match") != "" && r.Header.Get("If-Match") != etag
	switch {
	case err != nil:
		w.WriteHeader(http.StatusBadRequest)
	case r.Header.Get("Authorization") != "Bearer "+storeToken:
		w.WriteHeader(http.StatusUnauthorized)
	case isUnwanted || isChanged:
		w.WriteHeader(http.StatusPreconditionFailed)
	case r.Method == http.MethodPut:
		s.documents[r.URL.Path] = string(body)
	case !exists:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodDelete:
		delete(s.documents, r.URL.Path)
	default:
		w.Header().Set("ETag", etag)
		_, _ = io.WriteString(w, document)
	}

	if foreign, ok := s.afterRead[r.URL.Path]; ok {
		s.documents[r.URL.Path] = foreign
		delete(s.afterRead, r.URL.Path)
	}
}

func (s *documentStore) all() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.documents)
}

func (s *documentStore) writeAfterRead(path, document string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.afterRead[path] = document
}

// startStore starts a store with documents, and creates the CRD.
func (j jobs) startStore(documents map[string]string) (s *documentStore, url string) {
	s = &documentStore{documents: maps.Clone(documents), afterRead: map[string]string{}}
	server := httptest.NewServer(s)
	j.Cleanup(server.Close)
	j.kubectl("apply -f record-crd.yaml")
	j.kubectl("wait --for condition=Established -f record-crd.yaml")
	return s, server.URL
}

func recordJSON(name string, batch int) string {
	const record = `{"apiVersion":"example.com/v1","kind":"Record",` +
		`"metadata":{"name":%q,"labels":{"batch":"%d"}},"spec":{"value":"one"}}`
	return fmt.Sprintf(record, name, batch)
}

// The test deletes 40 Records while it kills replicas. Both replicas are down
// when the first batch is deleted.
func TestRecord_deletesItsDocumentsDespiteCrashes(t *testing.T) {
	j := startExample(t)
	foreign := map[string]string{"/default/r0": `{"owner":"other"}`, "/default/r1": "no JSON"}
	store, url := j.startStore(foreign)

	var records strings.Builder
	for i := range 41 {
		records.WriteString(recordJSON(fmt.Sprint("r", i), i/8))
	}
	j.output(records.String(), "kubectl", "create", "-f", "-")
	j.kubectl("-n ops create secret generic store --from-literal STORE_TOKEN=" + storeToken)

	start := j.install("record.sh", "=URL", "="+url)
	before := j.versions()
	pods := []*jobPod{start(), start()}
	j.await("all documents", func() bool { return len(store.all()) == 41 })
	j.awaitLog(pods, "default/r0 ADDED | the store has a document of this name")

	j.kubectl(`patch record r40 --type merge -p {"spec":{"value":"two"}}`)
	j.await("the new value", func() bool {
		return strings.Contains(store.all()["/default/r40"], `"value":"two"`)
	})

	pods[0].end(syscall.SIGKILL)
	pods[1].end(syscall.SIGKILL)
	exposed := j.logs(pods...) + j.kubectl("-n ops get deployments,configmaps -o yaml")
	if strings.Contains(exposed, storeToken) {
		t.Error("the token is in the log or the manifest")
	}

	rng := randtest.New(t)
	for batch := range 5 {
		count := len(store.all())
		batchURL := fmt.Sprint("/apis/example.com/v1/namespaces/default/records?labelSelector=batch%3D", batch)
		j.kubectl("delete --raw " + batchURL)
		if batch == 0 {
			pods = []*jobPod{start(), start()}
		}
		j.await("a cleanup", func() bool { return len(store.all()) < count })
		i := rng.IntN(2)
		t.Logf("killing replica %d with %d documents left", i, len(store.all()))
		pods[i].end(syscall.SIGKILL)
		pods[i] = start()
	}

	j.await("the end of all deletions", func() bool {
		return j.kubectl("get records -o name") == "record.example.com/r40\n"
	})
	left := store.all()
	foreign["/default/r40"] = left["/default/r40"]
	if !maps.Equal(left, foreign) {
		t.Errorf("documents: %v; want the foreign ones, and that of the living Record", left)
	}
	j.wantChanged(before)
}

func TestRecord_leavesNothingAndHarmsNothingIfThingsGoWrong(t *testing.T) {
	j := startExample(t)
	store, url := j.startStore(map[string]string{})
	j.output(recordJSON("a", 0)+recordJSON("b", 0), "kubectl", "create", "-f", "-")
	j.kubectl("create configmap a")
	const finalizer = " --finalizer example.com/record -- ./record.sh"

	t.Setenv("STORE_URL", url)
	j.wantOutput("records -- ./record.sh", "STORE_TOKEN: set it with --from")
	t.Setenv("STORE_TOKEN", storeToken)
	j.wantOutput("records -- ./record.sh", "use --finalizer")
	j.wantOutput("configmaps -- ./record.sh", "use the flags in the header")
	if left := store.all(); len(left) > 0 {
		t.Errorf("documents: %v; want none", left)
	}

	store.writeAfterRead("/default/a", "{}")
	j.wantOutput("records"+finalizer, "error: 412")

	j.kubectl("delete record b --wait=false")
	t.Setenv("STORE_TOKEN", "expired")
	j.wantOutput("record/b"+finalizer, "the store answers 401")

	t.Setenv("STORE_TOKEN", storeToken)
	store.writeAfterRead("/default/b", "{}")
	j.wantOutput("record/b"+finalizer, "error: 412") // this retry shows that the finalizer has stayed

	j.kubectl("delete record a --wait=false")
	j.wantOutput("records"+finalizer, "2 done")
	foreign := map[string]string{"/default/a": "{}", "/default/b": "{}"}
	if left := store.all(); !maps.Equal(left, foreign) {
		t.Errorf("documents: %v; want the two foreign ones", left)
	}
}

// The test runs the "sh" blocks of docs/cli/scripts.md. The page's other
// commands need Docker or a kubelet.
func TestQuickStart_worksAsWritten(t *testing.T) {
	j := startJobs(t)
	page, err := os.ReadFile("../../../docs/cli/scripts.md")
	rig.Must(t, err)
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(blocks) != 6 {
		t.Fatalf("%d blocks; want 6", len(blocks))
	}

	reports := make(chan string, 16)
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		reports <- r.Header.Get("Authorization") + " " + string(body)
	}))
	defer service.Close()
	awaitReport := func(image string) {
		t.Helper()
		j.await("a report", func() bool { return len(reports) > 0 })
		got := <-reports
		hasToken := strings.HasPrefix(got, "Bearer "+storeToken+" ")
		hasImage := strings.HasSuffix(got, `"name":"web"},"images":["`+image+`"]}`)
		if !hasToken || !hasImage {
			t.Fatalf("report %s; want the token and %s", got, image)
		}
	}

	clone, err := filepath.Abs("../../..")
	rig.Must(t, err)
	dir := t.TempDir()
	shell := func(commands string) string {
		t.Helper()

		// The binaries go to the temporary directory, so that the clone stays
		// clean.
		commands = strings.ReplaceAll(commands, "go build -o bin/",
			"go build -C '"+clone+"' -o "+dir+"/bin/")
		cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c",
			"IMAGE=hark:1 URL="+service.URL+" TOKEN="+storeToken+"\n"+commands)
		cmd.Dir, cmd.Stderr = dir, t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", commands, err, out)
		}
		return string(out)
	}

	j.kubectl("create deployment other --image other")
	shell(blocks[0][1] + blocks[1][1] + blocks[2][1] + blocks[3][1])
	awaitReport("nginx:1.27")

	j.hark = filepath.Join(dir, "bin/image/hark")
	binary, err := elf.Open(j.hark)
	rig.Must(t, err)
	defer binary.Close()
	if slices.ContainsFunc(binary.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		t.Error("the image's hark is not static")
	}

	start := j.podsOf("report")
	pods := []*jobPod{start(), start()}
	awaitReport("nginx:1.27")

	name := shell(blocks[4][1] + `echo "$leader"`)
	awaitReport("nginx:1.28")
	at := slices.IndexFunc(pods, func(p *jobPod) bool {
		return strings.HasSuffix(name, "\n"+p.name+"\n")
	})
	if at < 0 {
		t.Fatalf("%q names no pod", name)
	}
	leader := pods[at]
	j.awaitLog([]*jobPod{leader}, "MODIFIED | reported")

	addresses := strings.NewReplacer("localhost:8088", leader.dash, "localhost:8080", leader.health)
	shown := shell(addresses.Replace(blocks[5][1]))
	if !strings.Contains(shown, `result="success"}`) {
		t.Errorf("no metric in\n%s", shown)
	}

	leader.end(syscall.SIGTERM)
	awaitReport("nginx:1.28")
}
