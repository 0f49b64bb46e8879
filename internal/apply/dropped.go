package apply

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/gocampus/hark/kube"
)

// An apply removes the fields that its manager has stopped setting. For two fields of
// workloads that does not have the effect that users expect:
//
//   - replicas falls back to 1, although it is usually dropped for an autoscaler.
//   - serviceAccountName comes back, because the server keeps a copy in serviceAccount.
//
// So the manager first gives up replicas, and takes serviceAccount.

// A workload describes a built-in kind that has the template of a pod.
type workload struct {
	podSpec       []string // the path
	keepsReplicas bool
}

var templateSpec = []string{"spec", "template", "spec"}

var workloads = map[schema.GroupKind]workload{
	{Group: "apps", Kind: "Deployment"}:  {podSpec: templateSpec, keepsReplicas: true},
	{Group: "apps", Kind: "StatefulSet"}: {podSpec: templateSpec, keepsReplicas: true},
	{Group: "apps", Kind: "ReplicaSet"}:  {podSpec: templateSpec, keepsReplicas: true},
	{Group: "apps", Kind: "DaemonSet"}:   {podSpec: templateSpec},
	{Group: "batch", Kind: "CronJob"}:    {podSpec: append([]string{"spec", "jobTemplate"}, templateSpec...)},
	{Kind: "ReplicationController"}:      {podSpec: templateSpec},
	{Kind: "PodTemplate"}:                {podSpec: []string{"template", "spec"}},
}

const (
	accountName  = "serviceAccountName"
	accountAlias = "serviceAccount"
)

var replicasPath = pathOf("spec", "replicas")

// resolveAccountAlias sets serviceAccountName in a configuration that has only the alias.
// Otherwise the server's copy there would win against each later change.
func resolveAccountAlias(fields map[string]any, kind kube.Kind) {
	if workload, ok := workloads[kind.GVK.GroupKind()]; ok {
		visitMaps(fieldOf(fields, workload.podSpec...), func(pod map[string]any) {
			if alias, ok := pod[accountAlias]; ok {
				defaultOf(accountName, alias)(pod)
			}
		})
	}
}

// prepareDroppedFields changes the owners of replicas and serviceAccount, if the
// configuration has dropped one of them.
func (w *write) prepareDroppedFields(ctx context.Context) error {
	workload, ok := workloads[w.kind.GVK.GroupKind()]
	if !ok {
		return nil
	}
	account, _ := fieldOf(fieldOf(w.config.fields, workload.podSpec...), accountName).(string)
	lacksReplicas := workload.keepsReplicas && fieldOf(w.config.fields, "spec", "replicas") == absent{}
	if account != "" && !lacksReplicas {
		return nil
	}

	owners, err := w.fetchOwners(ctx, w.child)
	if err != nil {
		return err
	}
	needsPatch := false

	if lacksReplicas && owners.own.Has(replicasPath) {
		replicas, err := w.fetchField(ctx, "spec", "replicas")
		if err != nil {
			return err
		}

		// At 0 an autoscaler is off, so the workload would never start again.
		if replicas != int64(0) {
			remove(owners.own, fieldpath.NewSet(replicasPath))
			needsPatch = true
		}
	}

	inPod := func(name string) []string { return append(slices.Clip(workload.podSpec), name) }
	if account == "" && owners.own.Has(pathOf(inPod(accountName)...)) {
		present, err := w.fetchField(ctx, inPod(accountName)...)
		if err != nil {
			return err
		}
		if present != (absent{}) {
			owners.take(pathOf(inPod(accountAlias)...))
			needsPatch = true
		}
	}

	if !needsPatch {
		return nil
	}
	return w.advance(w.setOwners(ctx, w.child, owners))
}

// take makes the manager the only owner of a field, apart from other appliers.
func (o *fieldOwners) take(path fieldpath.Path) {
	o.own.Insert(path)
	for _, e := range o.entries {
		if e.isUpdate() {
			remove(e.set, fieldpath.NewSet(path))
		}
	}
}

// fetchField returns a field of the child, or absent. It asks the server unless the
// known state has the field, since that may be only a part of the child.
func (w *write) fetchField(ctx context.Context, path ...string) (any, error) {
	fields, err := fieldsAs(w.kind, w.child, unstructuredType)
	if field := fieldOf(fields, path...); err == nil && field != (absent{}) {
		return field, nil
	}

	whole, err := w.fetchAgain(ctx, w.child, wholeObject)
	if err != nil {
		return nil, err
	}
	fields, err = fieldsAs(w.kind, whole, unstructuredType)
	return fieldOf(fields, path...), err
}
