package explain

import (
	"slices"
	"strings"
	"testing"

	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

func decoded(t *testing.T, document string) map[string]any {
	t.Helper()
	var object map[string]any
	if err := utiljson.Unmarshal([]byte(document), &object); err != nil {
		t.Fatalf("%v in %s", err, document)
	}
	return object
}

// web returns a pod with one container.
func web(state string) string {
	return `{"status":{"phase":"Running","containerStatuses":[{"name":"web",` + state + `}]}}`
}

const (
	running   = `"restartCount":4,"ready":true,"state":{"running":{}}`
	oom       = `{"terminated":{"exitCode":137,"reason":"OOMKilled","finishedAt":"2026-03-01T10:00:00Z"}}`
	ended     = `"restartCount":4,"state":` + oom
	restarted = `"restartCount":5,"state":{"running":{}},"lastState":` + oom
	backOff   = `"restartCount":4,"state":{"waiting":{"reason":"CrashLoopBackOff","message":"back-off 40s restarting failed container"}},"lastState":` + oom
)

func TestModified_describesTheChange(t *testing.T) {
	for _, c := range []struct{ group, kind, old, new, en, zh string }{
		{"", "Pod", `{"spec":{}}`, `{"spec":{"nodeName":"node-1"}}`, "scheduled on node-1", "已调度到 node-1"},
		{"", "Pod",
			`{}`,
			`{"status":{"phase":"Pending","conditions":[{"type":"PodScheduled","status":"False","reason":"Unschedulable","message":"0/3 nodes are available"}]}}`,
			"cannot be scheduled: 0/3 nodes are available",
			"无法调度：0/3 nodes are available"},
		{"", "Pod",
			web(running),
			web(restarted),
			"container web was OOMKilled (137), restarted for the 5th time",
			"容器 web 因内存超限被终止（OOMKilled，137），第 5 次重启"},
		{"", "Pod",
			web(running),
			web(ended),
			"container web was OOMKilled (137)",
			"容器 web 因内存超限被终止（OOMKilled，137）"},
		{"", "Pod",
			web(ended),
			web(backOff),
			"container web waits: back-off 40s restarting failed container",
			"容器 web 正在等待：back-off 40s restarting failed container"},
		{"", "Pod",
			web(backOff),
			web(restarted),
			"container web restarted for the 5th time",
			"容器 web 第 5 次重启"},
		{"", "Pod",
			web(running),
			web(`"restartCount":4,"state":{"terminated":{"exitCode":1,"reason":"Error"}}`),
			"container web ended with exit code 1",
			"容器 web 退出，退出码 1"},
		{"", "Pod",
			web(running),
			web(`"restartCount":4,"state":{"terminated":{"exitCode":128,"reason":"StartError"}}`),
			"container web ended with exit code 128 (StartError)",
			"容器 web 退出，退出码 128（StartError）"},
		{"", "Pod",
			web(running),
			web(`"state":{"terminated":{"exitCode":128,"reason":"StartError","message":"no such file\n"}}`),
			"container web ended with exit code 128 (StartError: no such file)",
			"容器 web 退出，退出码 128（StartError: no such file）"},
		{"", "Pod",
			web(`"state":{"waiting":{"reason":"ErrImagePull","message":"403 Forbidden"}}`),
			web(`"state":{"waiting":{"reason":"ErrImagePull","message":"not found"}}`),
			"container web waits: not found",
			"容器 web 正在等待：not found"},
		{"", "Pod",
			`{"status":{"phase":"Running"}}`,
			`{"status":{"phase":"Failed","reason":"Evicted","message":"The node was low on memory."}}`,
			"the pod failed: The node was low on memory.",
			"Pod 失败：The node was low on memory."},
		{"", "Pod",
			`{"status":{}}`,
			`{"status":{"conditions":[{"type":"Initialized","status":"True"}]}}`,
			"condition Initialized is True",
			"状况 Initialized 为 True"},
		{"", "Pod",
			`{"status":{}}`,
			`{"status":{"podIP":"10.0.0.7"}}`,
			"status.podIP set to 10.0.0.7",
			"status.podIP 设为 10.0.0.7"},
		{"", "Pod",
			`{"metadata":{}}`,
			`{"metadata":{"deletionTimestamp":"2026-03-01T10:00:00Z","deletionGracePeriodSeconds":30}}`,
			"marked for deletion",
			"已标记删除"},
		{"", "Pod",
			`{"metadata":{"deletionTimestamp":"x","deletionGracePeriodSeconds":30}}`,
			`{"metadata":{"deletionTimestamp":"x","deletionGracePeriodSeconds":0}}`,
			"about to be removed",
			"即将移除"},

		{"apps", "Deployment",
			`{"spec":{"replicas":1}}`,
			`{"spec":{"replicas":3}}`,
			"scaled from 1 to 3",
			"副本数从 1 调整为 3"},
		{"apps", "Deployment",
			`{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"nginx:1.27"}]}}}}`,
			`{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"nginx:1.28"}]}}}}`,
			"rollout of nginx:1.28 began",
			"开始滚动更新到 nginx:1.28"},
		{"apps", "Deployment",
			`{"spec":{"template":{"metadata":{}}}}`,
			`{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":"2026-03-01T10:00:00Z"}}}}}`,
			"a restart of all pods began",
			"开始重启所有 Pod"},
		{"batch", "Job",
			`{"status":{}}`,
			`{"status":{"conditions":[{"type":"Failed","status":"True","message":"` + longMessage + `"}]}}`,
			"the job failed: " + longMessage,
			"Job 失败：" + longMessage},
		{"apps", "Deployment",
			`{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":"2026-03-01T10:00:00Z"}}}}}`,
			`{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":"2026-03-01T17:00:00+08:00"}}}}}`,
			`rollout of a changed pod template began; spec.template.metadata.annotations["kubectl.kubernetes.io/restartedAt"] ` +
				"changed from 2026-03-01T10:00:00Z to 2026-03-01T17:00:00+08:00",
			`Pod 模板有变化，开始滚动更新；spec.template.metadata.annotations["kubectl.kubernetes.io/restartedAt"] ` +
				"从 2026-03-01T10:00:00Z 变为 2026-03-01T17:00:00+08:00"},
		{"apps", "Deployment",
			`{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":"2026-03-01T10:00:00Z"}}}}}`,
			`{"spec":{"template":{"metadata":{}}}}`,
			"rollout of a changed pod template began; spec.template.metadata.annotations removed",
			"Pod 模板有变化，开始滚动更新；spec.template.metadata.annotations 已移除"},
		{"apps", "Deployment",
			`{"spec":{"paused":true,"template":{"spec":{"hostname":"a"}}}}`,
			`{"spec":{"paused":true,"template":{"spec":{"hostname":"b"}}}}`,
			"spec.template.spec.hostname changed from a to b",
			"spec.template.spec.hostname 从 a 变为 b"},
		{"apps", "Deployment",
			`{"spec":{"paused":true,"template":{"spec":{"containers":[{"name":"web","image":"a"}]}}}}`,
			`{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"b"}]}}}}`,
			"rollout of b began; spec.paused removed",
			"开始滚动更新到 b；spec.paused 已移除"},
		{"apps", "DaemonSet",
			`{"spec":{"template":{"spec":{"hostNetwork":false}}}}`,
			`{"spec":{"template":{"spec":{"hostNetwork":true}}}}`,
			"rollout of a changed pod template began; spec.template.spec.hostNetwork changed from false to true",
			"Pod 模板有变化，开始滚动更新；spec.template.spec.hostNetwork 从 false 变为 true"},
		{"apps", "Deployment",
			`{"spec":{"replicas":3},"status":{"readyReplicas":1}}`,
			`{"spec":{"replicas":3},"status":{"readyReplicas":2,"availableReplicas":2}}`,
			"2 of 3 replicas are ready",
			"3 个副本中有 2 个就绪"},
		{"apps", "Deployment",
			`{"status":{"replicas":4,"conditions":[{"type":"Progressing","status":"True","reason":"ReplicaSetUpdated"}]}}`,
			`{"status":{"replicas":3,"conditions":[{"type":"Progressing","status":"True","reason":"NewReplicaSetAvailable"}]}}`,
			"the rollout is complete",
			"滚动更新已完成"},
		{"apps", "Deployment",
			`{"status":{"conditions":[{"type":"Progressing","status":"True"}]}}`,
			`{"status":{"conditions":[{"type":"Progressing","status":"False","reason":"ProgressDeadlineExceeded","message":"it has timed out progressing"}]}}`,
			"condition Progressing is False: it has timed out progressing",
			"状况 Progressing 为 False：it has timed out progressing"},
		{"apps", "Deployment",
			`{"status":{"observedGeneration":1}}`,
			`{"status":{"observedGeneration":2}}`,
			"the newest spec has been observed",
			"status 已对应最新的 spec"},
		{"apps", "ReplicaSet",
			`{"spec":{"replicas":1},"status":{"readyReplicas":1}}`,
			`{"spec":{"replicas":1},"status":{}}`,
			"0 of 1 replicas are ready",
			"1 个副本中有 0 个就绪"},
		{"apps", "ReplicaSet",
			`{"spec":{"replicas":0},"status":{"replicas":2,"readyReplicas":2}}`,
			`{"spec":{"replicas":0},"status":{"replicas":1,"readyReplicas":1}}`,
			"1 pod exists, 0 are wanted; 1 replica is ready, 0 are wanted",
			"现有 1 个 Pod，需要 0 个；1 个副本就绪，需要 0 个"},
		{"apps", "StatefulSet",
			`{"spec":{"replicas":1},"status":{"updatedReplicas":4,"readyReplicas":4}}`,
			`{"spec":{"replicas":1},"status":{"updatedReplicas":3,"readyReplicas":3}}`,
			"3 replicas are up to date, 1 is wanted; 3 replicas are ready, 1 is wanted",
			"3 个副本已更新，需要 1 个；3 个副本就绪，需要 1 个"},
		{"apps", "StatefulSet",
			`{"status":{"currentRevision":"a","updateRevision":"b"}}`,
			`{"status":{"currentRevision":"b","updateRevision":"b"}}`,
			"the rollout is complete",
			"滚动更新已完成"},
		{"apps", "DaemonSet",
			`{"status":{"desiredNumberScheduled":2}}`,
			`{"status":{"desiredNumberScheduled":2,"numberReady":1}}`,
			"1 of 2 pods is ready",
			"2 个 Pod 中有 1 个就绪"},
		{"batch", "Job",
			`{"spec":{"completions":3},"status":{"active":1}}`,
			`{"spec":{"completions":3},"status":{"active":1,"succeeded":2}}`,
			"2 of 3 pods succeeded",
			"需要成功 3 个 Pod，已成功 2 个"},
		{"batch", "Job",
			`{"spec":{"parallelism":3},"status":{"succeeded":1}}`,
			`{"spec":{"parallelism":3},"status":{"succeeded":3}}`,
			"3 pods have succeeded",
			"已有 3 个 Pod 成功"},
		{"batch", "Job",
			`{"status":{"failed":1}}`,
			`{"status":{"failed":2,"conditions":[{"type":"Failed","status":"True","message":"Job has reached the specified backoff limit"}]}}`,
			"2 pods have failed; the job failed: Job has reached the specified backoff limit",
			"已有 2 个 Pod 失败；Job 失败：Job has reached the specified backoff limit"},

		{"", "Node",
			`{"status":{"conditions":[{"type":"Ready","status":"True","lastHeartbeatTime":"1"}]}}`,
			`{"status":{"conditions":[{"type":"Ready","status":"True","lastHeartbeatTime":"2"}]}}`,
			"only times or managed fields changed",
			"只有时间或 managedFields 变化"},
		{"", "Node",
			`{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`,
			`{"status":{"conditions":[{"type":"Ready","status":"Unknown","message":"Kubelet stopped posting node status."}]}}`,
			"the node is not ready: Kubelet stopped posting node status.",
			"节点未就绪：Kubelet stopped posting node status."},
		{"", "Node",
			`{"spec":{}}`,
			`{"spec":{"unschedulable":true,"taints":[{"key":"node.kubernetes.io/unschedulable","effect":"NoSchedule"}]}}`,
			"cordoned: it gets no new pods; taint node.kubernetes.io/unschedulable:NoSchedule added",
			"已停止调度（cordon）：不再接收新的 Pod；新增污点 node.kubernetes.io/unschedulable:NoSchedule"},
		{"", "Service",
			`{"status":{"loadBalancer":{}}}`,
			`{"status":{"loadBalancer":{"ingress":[{"ip":"10.0.0.1"}]}}}`,
			"the load balancer has the address 10.0.0.1",
			"负载均衡器地址为 10.0.0.1"},
		{"", "Service",
			`{"spec":{"selector":{"app":"web"}}}`,
			`{"spec":{"selector":{"app":"api"}}}`,
			"spec.selector.app changed from web to api",
			"spec.selector.app 从 web 变为 api"},
		{"", "ConfigMap",
			`{"data":{"a.yaml":"1","b":"1"}}`,
			`{"data":{"a.yaml":"2","c":"1"}}`,
			"key a.yaml changed; key b removed; key c added",
			"键 a.yaml 的值有变化；键 b 已移除；新增键 c"},
		{"", "ConfigMap", `{}`, `{"data":{"a":"1"}}`, "key a added", "新增键 a"},
		{"", "Event", `{"count":1}`, `{"count":2}`, "", ""},
		{"events.k8s.io", "Event", `{"note":"a"}`, `{"note":"b"}`, "", ""},
		{"example.com", "Event",
			`{"spec":{"seats":1}}`,
			`{"spec":{"seats":2}}`,
			"spec.seats changed from 1 to 2",
			"spec.seats 从 1 变为 2"},

		{"", "ConfigMap",
			`{"metadata":{"labels":{"tier":"x"}}}`,
			`{"metadata":{"labels":{"team":"x"},"annotations":{"example.com/note":"hi"}}}`,
			"label team set to x; label tier removed; annotation example.com/note set to hi",
			"标签 team 设为 x；标签 tier 已移除；注解 example.com/note 设为 hi"},
		{"example.com", "Widget",
			`{"metadata":{"finalizers":["example.com/y"]}}`,
			`{"metadata":{"finalizers":["example.com/y"],"deletionTimestamp":"x"}}`,
			"marked for deletion; waits for finalizer example.com/y",
			"已标记删除，等待 finalizer example.com/y"},
		{"example.com", "Widget",
			`{"metadata":{"finalizers":["example.com/y"]}}`,
			`{"metadata":{}}`,
			"finalizer example.com/y removed",
			"finalizer example.com/y 已移除"},
		{"example.com", "Widget",
			`{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`,
			`{"status":{"conditions":[{"type":"Ready","status":"False","reason":"NoGear"}]}}`,
			"condition Ready is False: NoGear",
			"状况 Ready 为 False：NoGear"},
		{"example.com", "Widget",
			`{"spec":{"a":1,"b":{"c":1},"d":"x"},"status":{"x":1}}`,
			`{"spec":{"a":2,"b":{"c":1,"e":[]},"f":"","g":1},"status":{"x":2}}`,
			"spec.a changed from 1 to 2; spec.b.e added; spec.d removed; 3 more fields changed",
			"spec.a 从 1 变为 2；新增 spec.b.e；spec.d 已移除；另有 3 个字段变化"},
		{"example.com", "Widget",
			`{"spec":{"leadTime":5,"waitTime":"30s"}}`,
			`{"spec":{"leadTime":6,"realTime":true}}`,
			"spec.leadTime changed from 5 to 6; spec.realTime set to true; spec.waitTime removed",
			"spec.leadTime 从 5 变为 6；spec.realTime 设为 true；spec.waitTime 已移除"},
		{"coordination.k8s.io", "Lease",
			`{"spec":{"renewTime":"2026-03-01T10:00:00.000001Z"}}`,
			`{"spec":{"renewTime":"2026-03-01T10:00:02.000001Z","acquireTime":"2026-03-01T10:00:02Z"}}`,
			"only times or managed fields changed",
			"只有时间或 managedFields 变化"},
		{"example.com", "Widget",
			`{}`,
			`{}`,
			"only times or managed fields changed",
			"只有时间或 managedFields 变化"},
	} {
		for lang, want := range map[text.Lang]string{text.English: c.en, text.Chinese: c.zh} {
			old, new := decoded(t, c.old), decoded(t, c.new)
			if got := lang.Sentences(
				Modified(lang, c.group, c.kind, old, new, diff.Compare(old, new)),
			); got != want {
				t.Errorf("%s %s → %s:\n got %q\nwant %q", c.kind, c.old, c.new, got, want)
			}
		}
	}
}

func TestAdded_namesTheOwnerAndTheStateOfAPod(t *testing.T) {
	pod := decoded(t, `{"metadata":{"ownerReferences":[{"kind":"Node","name":"n"},{"kind":"ReplicaSet","name":"web-1","controller":true}]},"spec":{"nodeName":"node-1"}}`)
	if got, want := Added(text.English, "", "Pod", pod), []string{
		"belongs to ReplicaSet/web-1", "scheduled on node-1",
	}; !slices.Equal(got, want) {
		t.Errorf("Added = %q; want %q", got, want)
	}

	if got := Added(text.English, "apps", "Deployment", decoded(t, `{"spec":{"replicas":3}}`)); len(got) > 0 {
		t.Errorf("Added = %q; want nothing", got)
	}
}

// An object may have any content. The result must never be empty.
func FuzzModified_acceptsAnyObjects(f *testing.F) {
	f.Add(
		`{"status":{"conditions":[1,null,{"type":{}}],"containerStatuses":[{}]},"spec":[],"data":1}`,
		`{"metadata":{"labels":[],"finalizers":"x"},"data":{"a":null}}`,
	)
	f.Add(web(running), web(restarted))

	f.Fuzz(func(t *testing.T, a, b string) {
		var old, new map[string]any
		if utiljson.Unmarshal([]byte(a), &old) != nil ||
			utiljson.Unmarshal([]byte(b), &new) != nil || old == nil || new == nil {
			return
		}

		for name := range byKind {
			group, kind, _ := strings.Cut(name, "/")
			if len(Modified(text.English, group, kind, old, new, diff.Compare(old, new))) == 0 {
				t.Errorf("nothing is said of %s", name)
			}
			Added(text.Chinese, group, kind, new)
		}
	})
}

// longMessage ends with its cause, as the messages of container runtimes do.
var longMessage = strings.Repeat("failed to pull: ", 30) + "403 Forbidden"
