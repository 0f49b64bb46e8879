package main

import (
	"context"
	"errors"
	"net/url"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	applybatch "k8s.io/client-go/applyconfigurations/batch/v1"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/gocampus/hark"
)

type reconciler struct{ events events.EventRecorder }

// reconcile keeps a CronJob for each Backup, and reports a failure in an Event.
func (r reconciler) reconcile(ctx context.Context, c *hark.Cache, _ hark.Key, backup *Backup) (hark.Result, error) {
	if backup == nil || backup.DeletionTimestamp != nil {
		return hark.Result{}, nil
	}

	_, err := hark.Apply[batchv1.CronJob](ctx, c, desiredCronJob(backup))
	if err != nil {
		r.events.Eventf(backup, nil, corev1.EventTypeWarning, "NotScheduled", "Apply", "%.1000s", err)
	}
	return hark.Result{}, err
}

func desiredCronJob(backup *Backup) *applybatch.CronJobApplyConfiguration {
	container := applycore.Container().WithName("backup").WithImage(backup.Spec.Image).WithArgs(backup.Spec.Database)
	pod := applycore.PodSpec().WithRestartPolicy(corev1.RestartPolicyOnFailure).WithContainers(container)
	job := applybatch.JobSpec().WithTemplate(applycore.PodTemplateSpec().WithSpec(pod))

	return applybatch.CronJob(backup.Name, backup.Namespace).WithSpec(applybatch.CronJobSpec().
		WithSchedule(backup.Spec.Schedule).
		WithJobTemplate(applybatch.JobTemplateSpec().WithSpec(job)))
}

// validator keeps passwords out of Backups, which more people may read than Secrets.
type validator struct{}

// ValidateCreate implements admission.Validator.
func (validator) ValidateCreate(_ context.Context, backup *Backup) (admission.Warnings, error) {
	database, err := url.Parse(backup.Spec.Database)
	if err != nil {
		return nil, errors.New("spec.database is not a URL") // err would quote it
	}
	if _, hasPassword := database.User.Password(); hasPassword {
		return nil, errors.New("spec.database must not contain a password")
	}
	return nil, nil
}

// ValidateUpdate implements admission.Validator.
func (v validator) ValidateUpdate(ctx context.Context, _, backup *Backup) (admission.Warnings, error) {
	return v.ValidateCreate(ctx, backup)
}

// ValidateDelete implements admission.Validator.
func (validator) ValidateDelete(context.Context, *Backup) (admission.Warnings, error) {
	return nil, nil
}
