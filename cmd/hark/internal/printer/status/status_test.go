package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// crashing is a pod in which two containers have terminated. The status shows
// the reason of the later one.
const crashing = `{"spec":{"containers":[{"name":"web"}],"initContainers":[{"name":"init"}]},"status":{"phase":"Running",
	"initContainerStatuses":[{"name":"init","restartCount":1,"state":{"terminated":{"exitCode":0}},
		"lastState":{"terminated":{"exitCode":1,"reason":"Error","finishedAt":"2026-03-01T10:00:00Z"}}}],
	"containerStatuses":[{"name":"web","restartCount":5,"state":{"waiting":{"reason":"CrashLoopBackOff"}},
		"lastState":{"terminated":{"exitCode":137,"reason":"OOMKilled","finishedAt":"2026-03-01T10:01:00Z"}}}]}}`

func TestOf_namesTheState(t *testing.T) {
	for _, tc := range []struct{ group, kind, object, want string }{
		{"", "Pod", crashing, "0/1 CrashLoopBackOff restarts=5 (OOMKilled)"},
		{"", "Pod", `{"spec":{"containers":[{"name":"web"}]},"status":{"phase":"Pending"}}`, "0/1 Pending"},
		{"", "Pod", `{"spec":{"containers":1},"status":{"phase":"Running"}}`, "Running"},
		{"", "Namespace", `{"status":{"phase":"Terminating"}}`, "Terminating"},
		{"", "PersistentVolumeClaim", `{"status":{"phase":"Bound"}}`, "Bound"},
		{"", "Node",
			`{"status":{"conditions":[{"type":"DiskPressure","status":"False"},{"type":"Ready","status":"True"}]}}`,
			"Ready"},
		{"", "Node",
			`{"spec":{"unschedulable":true},"status":{"conditions":[{"type":"Ready","status":"Unknown"}]}}`,
			"NotReady,SchedulingDisabled"},
		{"", "Node", `{}`, "Unknown"},
		{"", "Service", `{"spec":{"type":"ClusterIP"}}`, "type=ClusterIP"},
		{"", "Service", `{"spec":{"type":"LoadBalancer"}}`, "address=<pending>"},
		{"", "Service",
			`{"spec":{"type":"LoadBalancer"},"status":{"loadBalancer":{"ingress":[{"hostname":"lb.example"}]}}}`,
			"address=lb.example"},
		{"", "Event", `{"reason":"BackOff"}`, "BackOff"},
		{"", "Event",
			`{"reason":"BackOff","message":"Back-off restarting nginx","count":1}`,
			"BackOff: Back-off restarting nginx"},
		{"", "Event",
			`{"reason":"BackOff","message":"Back-off restarting nginx","count":3}`,
			"BackOff: Back-off restarting nginx (x3)"},
		{"", "Event", `{"message":"only this"}`, "only this"},
		{"", "Event", `{}`, ""},
		{"events.k8s.io", "Event",
			`{"reason":"BackOff","note":"Back-off","deprecatedCount":2}`,
			"BackOff: Back-off (x2)"},
		{"events.k8s.io", "Event",
			`{"reason":"BackOff","note":"Back-off","series":{"count":4},"deprecatedCount":2}`,
			"BackOff: Back-off (x4)"},
		{"", "ConfigMap", `{"data":{"a":"b"},"binaryData":{"c":""}}`, "data=2"},
		{"", "Secret", `{}`, "data=0"},
		{"", "Endpoints", `{"subsets":[]}`, ""},
		{"apps", "Deployment", `{"spec":{"replicas":3},"status":{"readyReplicas":1}}`, "ready=1/3"},
		{"apps", "Deployment", `{"spec":{},"status":{}}`, "ready=0/1"},
		{"apps", "Deployment", `{"spec":{"replicas":0}}`, "ready=0/0"},
		{"apps", "Deployment",
			`{"metadata":{"generation":2},"spec":{"replicas":3},"status":{"observedGeneration":1,"readyReplicas":1,"updatedReplicas":1}}`,
			"ready=1/3 updated=1 observed=1/2"},
		{"apps", "Deployment",
			`{"metadata":{"generation":2},"spec":{"replicas":3},"status":{"observedGeneration":2,"readyReplicas":1,"updatedReplicas":1}}`,
			"ready=1/3 updated=1"},
		{"apps", "Deployment",
			`{"metadata":{"generation":2},"spec":{"replicas":3},"status":{"observedGeneration":2,"readyReplicas":1,"updatedReplicas":3}}`,
			"ready=1/3"},
		{"apps", "Deployment",
			`{"metadata":{"generation":1},"status":{"observedGeneration":1}}`,
			"ready=0/1 updated=0"},
		{"apps", "StatefulSet",
			`{"metadata":{"generation":1},"spec":{"replicas":2},"status":{"observedGeneration":1,"readyReplicas":2,"updatedReplicas":1}}`,
			"ready=2/2 updated=1"},
		{"apps", "DaemonSet",
			`{"metadata":{"generation":3},"status":{"observedGeneration":3,"numberReady":2,"desiredNumberScheduled":5,"updatedNumberScheduled":4}}`,
			"ready=2/5 updated=4"},
		{"apps", "DaemonSet", `{"status":{"numberReady":2,"desiredNumberScheduled":5}}`, "ready=2/5"},
		{"batch", "Job", `{"spec":{"completions":3},"status":{"succeeded":2}}`, "succeeded=2/3"},
		{"batch", "Job",
			`{"status":{"conditions":[{"type":"Failed","status":"True","reason":"BackoffLimitExceeded"}]}}`,
			"failed=BackoffLimitExceeded"},
		{"batch", "Job",
			`{"status":{"conditions":[{"type":"Failed","status":"False","reason":"x"}]}}`,
			"succeeded=0"},
		{"batch", "Job", `{"spec":{"parallelism":3},"status":{"succeeded":3}}`, "succeeded=3"},
		{"batch", "CronJob", `{"status":{"active":[{},{}]}}`, "active=2"},
		{"batch", "CronJob", `{"spec":{"suspend":true}}`, "suspend=true"},
		{"networking.k8s.io", "Ingress",
			`{"status":{"loadBalancer":{"ingress":[{"ip":"10.0.0.1"}]}}}`,
			"address=10.0.0.1"},
		{"discovery.k8s.io", "EndpointSlice",
			`{"endpoints":[{"conditions":{"ready":true}},{"conditions":{"ready":false}},{}]}`,
			"ready=2/3"},
		{"coordination.k8s.io", "Lease", `{"spec":{"holderIdentity":"node-1"}}`, "holder=node-1"},
		{"policy", "PodDisruptionBudget",
			`{"status":{"currentHealthy":1,"desiredHealthy":2}}`,
			"healthy=1/2"},
		{"autoscaling", "HorizontalPodAutoscaler",
			`{"status":{"currentReplicas":1,"desiredReplicas":4}}`,
			"replicas=1/4"},
		{"apiextensions.k8s.io", "CustomResourceDefinition",
			`{"status":{"conditions":[{"type":"Established","status":"True"}]}}`,
			"established=True"},
		{"storage.k8s.io", "VolumeAttachment", `{"status":{"attached":false}}`, "attached=false"},
		{"example.com", "Widget",
			`{"status":{"phase":"Odd","conditions":[{"type":"Synced","status":"True"},{"type":"Ready","status":"False"}]}}`,
			"ready=False"},
		{"example.com", "Widget", `{"status":{"phase":"Odd"}}`, "phase=Odd"},
		{"example.com", "Widget", `{"status":{"state":"up"}}`, "state=up"},
		{"example.com", "Widget", `{"spec":{"replicas":2},"status":{"readyReplicas":1}}`, "ready=1/2"},
		{"example.com", "Widget", `{"spec":{"phase":"x"}}`, ""},
		{"example.com", "Deployment", `{"spec":{"replicas":2}}`, ""},
	} {
		var object map[string]any
		if err := utiljson.Unmarshal([]byte(tc.object), &object); err != nil {
			t.Fatal(err)
		}
		if got := Of(tc.group, tc.kind, object, time.Time{}); got != tc.want {
			t.Errorf("Of(%q, %q, %s) = %q; want %q", tc.group, tc.kind, tc.object, got, tc.want)
		}
	}
}

func TestOf_showsTheFieldsOfAnUnknownStatus(t *testing.T) {
	long := strings.Repeat("x", 33)
	for _, tc := range []struct{ status, want string }{
		{`{"progress":"40%","health":"Degraded"}`, "health=Degraded progress=40%"},
		{`{"up":false,"errors":0,"load":0.25,"bytes":1234567.5}`,
			"bytes=1234567.5 errors=0 load=0.25 up=false"},
		{`{"f":6,"e":5,"d":4,"c":3,"b":2,"a":1}`, "a=1 b=2 c=3 d=4"},
		{`{"message":"waiting for DNS","step":"备份"}`, `message="waiting for DNS" step=备份`},
		{`{"selector":"app=web"}`, `selector="app=web"`},

		// A field that is left out does not take the place of another.
		{`{"a":"","b":null,"c":{"d":1},"e":[1],"zone":"a"}`, "zone=a"},
		{`{"a":"` + long + `","b":1e300,"` + long + `":1,"zone":"a"}`, "zone=a"},
		{`{"a":"\u001b[2J","b":"1\n2","c\u202e":1,"d e":1,"f=g":1,"":1,"zone":"a"}`, "zone=a"},
		{`{"observedGeneration":7,"lastSync":"2026-03-01T10:00:00Z","zone":"a"}`, "zone=a"},
		{`{"adminPassword":"a","apiKey":"k","clientSecret":"b","token":"c","secretName":"tls"}`, "secretName=tls"},
		{`{"observedGeneration":7}`, ""},
		{`"text"`, ""},

		// A status that is recognised gets no further fields.
		{`{"phase":"Odd","health":"Degraded"}`, "phase=Odd"},
		{`{"conditions":[{"type":"Ready","status":"True"}],"health":"Good"}`, "ready=True"},
	} {
		var object map[string]any
		if err := utiljson.Unmarshal([]byte(`{"status":`+tc.status+`}`), &object); err != nil {
			t.Fatal(err)
		}
		if got := Of("example.com", "Widget", object, time.Time{}); got != tc.want {
			t.Errorf("the status %s is shown as %q; want %q", tc.status, got, tc.want)
		}
	}
}

func TestOf_doesNotFormatEveryFieldOfAHugeStatus(t *testing.T) {
	status := map[string]any{}
	for i := range 100_000 {
		status[fmt.Sprintf("f%05d", i)] = 0.5
	}
	object := map[string]any{"status": status}

	var got string
	allocations := testing.AllocsPerRun(3, func() {
		got = Of("example.com", "Widget", object, time.Time{})
	})
	if want := "f00000=0.5 f00001=0.5 f00002=0.5 f00003=0.5"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
	if allocations > 2000 {
		t.Errorf("%.0f allocations for %d fields", allocations, len(status))
	}
}

// Custom resources may have any content in the fields of a status.
func FuzzOf_acceptsAnyObject(f *testing.F) {
	f.Add(`{"status":{"conditions":[1,null,{"type":{}}],"loadBalancer":{"ingress":[[]]}},"spec":[],"endpoints":{}}`)
	f.Add(`{"status":[],"spec":{"replicas":"3","suspend":1},"endpoints":[null]}`)
	f.Add(crashing)

	f.Fuzz(func(t *testing.T, document string) {
		var object map[string]any
		if utiljson.Unmarshal([]byte(document), &object) != nil {
			return
		}

		for name := range byKind {
			group, kind, _ := strings.Cut(name, "/")
			Of(group, kind, object, time.Time{})
		}
		Of("", "Event", object, time.Time{})
		Of("example.com", "Widget", object, time.Time{})
	})
}
