package harktest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

const (
	crdPath = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	anyType = `"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}`
)

// definition returns a CustomResourceDefinition in the group x.example. Its default version is v1.
func definition(plural, kind, versions string) string {
	if versions == "" {
		versions = `[{"name":"v1","served":true,"storage":true,` + anyType + `}]`
	}
	return fmt.Sprintf(
		`{"metadata":{"name":%q},"spec":{"group":"x.example","names":{"plural":%q,"kind":%q},"scope":"Namespaced","versions":%s}}`,
		plural+".x.example", plural, kind, versions)
}

// thing returns a Thing as JSON. metadata has further fields, and must begin
// with a comma unless it is empty.
func thing(version, name, metadata string) string {
	return fmt.Sprintf(`{"apiVersion":"x.example/%s","kind":"Thing","metadata":{"name":%q%s}}`,
		version, name, metadata)
}

const things = "/apis/x.example/v1/namespaces/default/things"

// mustCode sends a request and checks the status code of the response.
func mustCode(t *testing.T, s *harktest.Server, want int, method, path, body string, headers ...string) string {
	t.Helper()
	code, answer := request(t, s, method, path, body, headers...)
	if code != want {
		t.Fatalf("%s %s %s = %d %s; want %d", method, path, body, code, answer, want)
	}
	return answer
}

// conditions returns a definition's conditions as "Type=Status Reason".
func conditions(t *testing.T, s *harktest.Server, name string) []string {
	t.Helper()
	var d struct {
		Status struct {
			Conditions []struct{ Type, Status, Reason string }
		}
	}
	if err := json.Unmarshal([]byte(mustCode(t, s, 200, http.MethodGet, crdPath+"/"+name, "")), &d); err != nil {
		t.Fatal(err)
	}

	var all []string
	for _, c := range d.Status.Conditions {
		all = append(all, c.Type+"="+c.Status+" "+c.Reason)
	}
	return all
}

func TestDefinition_staysUntilItsObjectsAreGone(t *testing.T) {
	s := harktest.Start(t)
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", ""))
	mustCode(t, s, 201, http.MethodPost, things, thing("v1", "held", `,"finalizers":["x.example/f"]`))
	mustCode(t, s, 201, http.MethodPost, things, thing("v1", "free", ""))

	// The deletion reaches all objects of the kind, but a finalizer holds one.
	mustCode(t, s, 200, http.MethodDelete, crdPath+"/things.x.example", "")
	if got := conditions(t, s, "things.x.example"); !slices.Contains(got,
		"Terminating=True InstanceDeletionInProgress") {
		t.Errorf("conditions = %q; want Terminating", got)
	}
	mustCode(t, s, 404, http.MethodGet, things+"/free", "")
	if held := mustCode(t, s, 200, http.MethodGet, things+"/held", ""); !strings.Contains(held, "deletionTimestamp") {
		t.Errorf("the held object = %s; want it marked as being deleted", held)
	}

	// No new object may be added meanwhile, not even by server-side apply.
	mustCode(t, s, 403, http.MethodPost, things, thing("v1", "late", ""))
	mustCode(t, s, 403, http.MethodPatch, things+"/late?fieldManager=m", thing("v1", "late", ""),
		"Content-Type", "application/apply-patch+yaml")

	// The CRD disappears together with its last object.
	mustCode(t, s, 200, http.MethodPatch, things+"/held", `{"metadata":{"finalizers":null}}`,
		"Content-Type", mergePatch)
	mustCode(t, s, 404, http.MethodGet, crdPath+"/things.x.example", "")
	mustCode(t, s, 404, http.MethodGet, things, "")
}

// Creations race with the deletion of the CRD. An object that slips through
// would show up in the next round, when the CRD is created again.
func TestDefinition_leavesNoObjectBehind(t *testing.T) {
	s := harktest.Start(t)
	for round := range 30 {
		mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", ""))
		if list := mustCode(t, s, 200, http.MethodGet, things, ""); strings.Contains(list, `"uid"`) {
			t.Fatalf("round %d: a new definition has objects: %s", round, list)
		}

		var writers sync.WaitGroup
		started := make(chan struct{}, 4)
		for w := range 4 {
			writers.Go(func() {
				for i := 0; ; i++ {
					code, body := request(t, s, http.MethodPost, things,
						thing("v1", fmt.Sprintf("w%d-%d", w, i), ""))
					if i == 0 {
						started <- struct{}{}
					}
					if code == 404 || code == 403 {
						return
					}
					if code != 201 {
						t.Errorf("POST = %d %s", code, body)
						return
					}
				}
			})
		}

		<-started
		mustCode(t, s, 200, http.MethodDelete, crdPath+"/things.x.example", "")
		writers.Wait()
		mustCode(t, s, 404, http.MethodGet, crdPath+"/things.x.example", "")
	}
}

func TestDefinition_isRefusedForInvalidFieldsOrChanges(t *testing.T) {
	s := harktest.Start(t)
	for _, c := range []struct{ body, want string }{
		{
			definition("things", "Thing", `[{"name":"","served":true,"storage":true,`+anyType+`}]`),
			"spec.versions[0].name: Invalid value",
		},
		{
			definition("things", "Thing", `[{"name":"v1/x","served":true,"storage":true,`+anyType+`}]`),
			"spec.versions[0].name: Invalid value",
		},
		{
			definition("things", "Thing",
				`[{"name":"v1","served":true,"storage":true,`+anyType+
					`},{"name":"v1","served":true,"storage":false,`+anyType+`}]`),
			"spec.versions[1].name: Duplicate value",
		},
		{definition("things", "W Thing/..", ""), "spec.names.kind: Invalid value"},
		{definition("Things", "Thing", ""), "metadata.name: Invalid value"},
		{`{"metadata":{"name":"a"},"spec":{}}`, "exactly one version"},
	} {
		body := mustCode(t, s, 422, http.MethodPost, crdPath, c.body)
		if got := status(t, body).Message; !strings.Contains(got, c.want) {
			t.Errorf("POST %s = %s; want %q", c.body, got, c.want)
		}
	}
	mustCode(t, s, 400, http.MethodPost, crdPath, `{"metadata":{"name":"a"},"spec":5}`)

	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", ""))
	for body, want := range map[string]string{
		`{"spec":5}`:                          "patch: Invalid value",
		`{"spec":null}`:                       "spec.names.plural: Invalid value",
		`{"spec":{"versions":[]}}`:            "exactly one version",
		`{"spec":{"group":"y.example"}}`:      "metadata.name: Invalid value",
		`{"spec":{"scope":"Cluster"}}`:        "spec.scope: Invalid value",
		`{"spec":{"names":{"kind":"Other"}}}`: "spec.names.kind: Invalid value",
		`{"spec":{"names":{"plural":"o"}}}`:   "metadata.name: Invalid value",
	} {
		answer := mustCode(t, s, 422, http.MethodPatch, crdPath+"/things.x.example", body,
			"Content-Type", mergePatch)
		if got := status(t, answer).Message; !strings.Contains(got, want) {
			t.Errorf("PATCH %s = %s; want %q", body, got, want)
		}
	}

	mustCode(t, s, 200, http.MethodGet, things, "")
}

func TestDefinition_getsItsNameWhenItIsFree(t *testing.T) {
	s := harktest.Start(t)
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", ""))

	// The second CRD asks for the same kind, so it has to wait for the first to
	// go.
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("others", "Thing", ""))
	diff(t, "conditions", conditions(t, s, "others.x.example"),
		[]string{"NamesAccepted=False ListKindConflict", "Established=False NotAccepted"})
	const others = "/apis/x.example/v1/namespaces/default/others"
	mustCode(t, s, 404, http.MethodGet, others, "")

	mustCode(t, s, 200, http.MethodDelete, crdPath+"/things.x.example", "")
	diff(t, "conditions", conditions(t, s, "others.x.example"),
		[]string{"NamesAccepted=True NoConflicts", "Established=True InitialNamesAccepted"})
	mustCode(t, s, 201, http.MethodPost, others, thing("v1", "a", ""))

	// The kind is served although another kind has its short name.
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thang", ""))
	mustCode(t, s, 200, http.MethodPatch, crdPath+"/things.x.example",
		`{"spec":{"names":{"shortNames":["others"]}}}`, "Content-Type", mergePatch)
	diff(t, "conditions", conditions(t, s, "things.x.example"),
		[]string{"NamesAccepted=False ShortNamesConflict", "Established=True InitialNamesAccepted"})
	mustCode(t, s, 200, http.MethodGet, things, "")

	mustCode(t, s, 200, http.MethodDelete, crdPath+"/others.x.example", "")
	if got := conditions(t, s, "things.x.example"); got[0] != "NamesAccepted=True NoConflicts" {
		t.Errorf("conditions = %q; want the short name accepted", got)
	}
}

func TestDefinition_servesObjectsInEachVersion(t *testing.T) {
	s := harktest.Start(t)
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", ""))
	mustCode(t, s, 201, http.MethodPost, things, thing("v1", "old", ""))

	moved := mustCode(t, s, 200, http.MethodPatch, crdPath+"/things.x.example", `{"spec":{"versions":[
		{"name":"v1","served":true,"storage":false,`+anyType+
		`},{"name":"v2","served":true,"storage":true,`+anyType+`}]}}`,
		"Content-Type", mergePatch)
	if !strings.Contains(moved, `"storedVersions":["v1","v2"]`) {
		t.Errorf("definition = %s; want both versions stored", moved)
	}

	mustCode(t, s, 201, http.MethodPost, things, thing("v1", "new", ""))
	for _, version := range []string{"v1", "v2"} {
		path := strings.Replace(things, "v1", version, 1)
		list := mustCode(t, s, 200, http.MethodGet, path, "")
		// The apiVersion occurs in the two objects and in the list itself.
		if got := strings.Count(list, `"apiVersion":"x.example/`+version+`"`); got != 3 {
			t.Errorf("list in %s = %s; want it in that version", version, list)
		}

		for _, name := range []string{"old", "new"} {
			patched := mustCode(t, s, 200, http.MethodPatch, path+"/"+name, `{"spec":{"by":"`+version+`"}}`,
				"Content-Type", mergePatch)
			if !strings.Contains(patched, `"apiVersion":"x.example/`+version+`"`) {
				t.Errorf("PATCH of %s in %s = %s; want it in that version", name, version, patched)
			}
		}
	}
}

func TestDefinition_servesObjectsWhileItChanges(t *testing.T) {
	s := harktest.Start(t)
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", ""))
	mustCode(t, s, 201, http.MethodPost, things, thing("v1", "a", ""))

	var readers sync.WaitGroup
	done := make(chan struct{})
	readers.Go(func() {
		for {
			if code, body := request(t, s, http.MethodGet, things+"/a", ""); code != 200 {
				t.Errorf("GET = %d %s", code, body)
				return
			}
			select {
			case <-done:
				return
			default:
			}
		}
	})

	for i := range randtest.Scaled(300) {
		mustCode(t, s, 200, http.MethodPatch, crdPath+"/things.x.example",
			fmt.Sprintf(`{"spec":{"names":{"shortNames":["s%d"]}}}`, i), "Content-Type", mergePatch)
	}
	close(done)
	readers.Wait()
}

func TestDefinition_warnsOfDeprecatedVersions(t *testing.T) {
	s := harktest.Start(t)
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing",
		`[{"name":"v1","served":true,"storage":true,`+anyType+
			`},{"name":"v1beta1","served":true,"storage":false,"deprecated":true,`+anyType+`}]`))

	response, err := httpClient(t, s).Get(s.URL() + "/apis/x.example/v1beta1/things")
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if got, want := response.Header.Get("Warning"),
		`299 - "x.example/v1beta1 Thing is deprecated; use x.example/v1 Thing"`; got != want {
		t.Errorf("Warning = %s; want %s", got, want)
	}
}
