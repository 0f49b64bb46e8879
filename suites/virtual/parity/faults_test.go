package parity

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/harktest"
)

// The faults of this file last until the end of a run.

func TestLastingFaults(t *testing.T) {
	for _, f := range []struct {
		name  string
		fault harktest.Fault
	}{
		{"forbidden-kind", harktest.Fault{Resource: "pods", Code: http.StatusForbidden}},
		{"no-watch-verb", harktest.Fault{Verb: "watch", Resource: "pods", Code: http.StatusForbidden}},
		{"slow-kind", harktest.Fault{Resource: "pods", Delay: 20 * time.Second}},
		{"slow-server", harktest.Fault{Delay: 500 * time.Millisecond}},
		{"lagging-server", harktest.Fault{Verb: "watch", EventDelay: 3 * watchDelay}},
	} {
		t.Run(f.name, func(t *testing.T) {
			for _, d := range deployments {
				s := besideFault(f.name, f.fault, d)
				addRows(s, d.name, compareSides(t, s, condition{}))
			}
		})
	}

	t.Run(scaleWithoutWatch.name, func(t *testing.T) {
		addRows(&scaleWithoutWatch, "one replica", compareSides(t, &scaleWithoutWatch, condition{}))
	})
}

// deployment says which replicas run during a fault.
type deployment struct {
	name string
	// standbyDelay lies between the starts of the replicas, and so between the
	// ends of their watches. It is 0 if there is no standby.
	standbyDelay time.Duration
	stopRound    int // the round before which the leader stops, or 0
}

// A refusal does not end the open watches, which last for watchSeconds. So the
// leader first meets it in round 24, and the standby in round 28. The leader
// stops either before or after both. A late standby stays healthy for so long that
// a hark.Manager hands its Lease over, and exits.
var deployments = []deployment{
	{"one replica", 0, 0},
	{"two replicas", standbyDelay, 0},
	{"late standby", lateStandbyDelay, 0},
	{"leader stops, old watches", standbyDelay, 10},
	{"leader stops, new watches", standbyDelay, 40},
}

const (
	rounds = 50

	// roundTime is also the time that a failover may take. The peer's takes a
	// random part of it.
	roundTime = 10 * time.Second

	standbyDelay     = 40 * time.Second
	lateStandbyDelay = 120 * time.Second
)

// besideFault measures Tasks that read no pods, under a controller that owns
// pods. Other Tasks do read pods, and there are enough of them to occupy all
// workers.
func besideFault(name string, fault harktest.Fault, d deployment) *scenario {
	catchUpCost := 0
	// A new leader lists its small kinds. That ends their watches, so it also
	// meets the fault earlier.
	mayHandOver := d.standbyDelay == lateStandbyDelay
	if d.stopRound > 0 || mayHandOver {
		catchUpCost = 20
	}

	return &scenario{
		guaranteeCost: catchUpCost,
		name:          name,
		watches:       []watch{owns[corev1.Pod]()},
		hasStandby:    d.standbyDelay > 0,
		mayHandOver:   mayHandOver,
		faultyKind:    fault.Resource,
		reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
			if task.Spec.Value == "reader" {
				return 0, listChildren(ctx, c, task, &corev1.PodList{})
			}
			return 0, setStatus(ctx, c, task, task.Spec)
		},
		play: func(w *world) {
			readers := newTasks(workers, TaskState{Value: "reader"})
			for _, reader := range readers {
				w.create(reader)
				w.create(newPod(childOf(reader, 0)))
			}

			w.start()
			time.Sleep(max(d.standbyDelay, standbyDelay))
			if d.standbyDelay > 0 {
				w.start()
			}

			w.server.Inject(fault)
			ticks := time.Tick(roundTime)
			for round := 1; round <= rounds; round++ {
				if round == d.stopRound {
					<-ticks
					w.stopLeader()
				}

				<-ticks
				for _, reader := range readers {
					w.change(reader, func() { reader.Spec.Count = round })
				}

				begin := time.Now()
				task := newTask(fmt.Sprint("other-", round), TaskState{Value: "ready"})
				w.create(task)
				w.awaitStatus(task)
				w.add(timing{
					name:      "delay of the other Tasks",
					took:      time.Since(begin),
					unrelated: true,
				})
			}
		},
	}
}

// scaleWithoutWatch lists the Deployments of a namespace and scales one, under
// a Role that lacks the verb watch.
var scaleWithoutWatch = scenario{
	name:          "scale-without-watch",
	watches:       []watch{owns[appsv1.Deployment]()},
	ignoresStatus: true,
	faultyKind:    "deployments",
	guaranteeCost: 3 * 16, // a list by name for each scale
	reconcile: func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		var all appsv1.DeploymentList
		if err := c.List(ctx, &all, client.InNamespace(task.Namespace)); err != nil {
			return 0, err
		}

		wanted := int32(task.Spec.Count)
		for _, d := range all.Items {
			if d.Labels[ownerLabel] != task.Name || *d.Spec.Replicas == wanted {
				continue
			}

			scale := &autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: wanted}}
			err := c.SubResource("scale").Update(ctx, &d, client.WithSubResourceBody(scale))
			if err != nil {
				return 0, err
			}
		}
		return 0, setStatus(ctx, c, task, task.Spec)
	},
	play: func(w *world) {
		w.server.Inject(harktest.Fault{
			Verb:     "watch",
			Resource: "deployments",
			Code:     http.StatusForbidden,
		})
		tasks := newTasks(16, TaskState{Count: 1})
		for _, task := range tasks {
			w.create(task)
			w.create(&appsv1.Deployment{ObjectMeta: childOf(task, "app")})
		}
		w.start()

		for _, replicas := range []int{8, 2, 5} {
			// Without a watch, each side lists again during this pause.
			time.Sleep(2 * time.Minute)
			changeTasks(w, tasks, TaskState{Count: replicas})
		}
	},
}
