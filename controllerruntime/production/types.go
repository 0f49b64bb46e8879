package main

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
)

// Backup asks for a database to be backed up regularly.
type Backup struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`

	Spec BackupSpec `json:"spec"`
}

// BackupSpec is the desired state of a Backup.
type BackupSpec struct {
	// Database is the URL of the database, without a password.
	Database string `json:"database"`
	// Image is the container image that makes the backup. It gets the URL as its argument.
	Image string `json:"image"`
	// Schedule has the format of a CronJob's.
	Schedule string `json:"schedule"`
}

// DeepCopyObject implements runtime.Object. controller-gen would generate it.
func (b *Backup) DeepCopyObject() runtime.Object {
	copied := *b
	b.DeepCopyInto(&copied.ObjectMeta)
	return &copied
}

// scheme has the built-in kinds and Backup. The webhook and the Events need it.
var scheme = func() *runtime.Scheme {
	s := runtime.NewScheme()
	utilruntime.Must(clientscheme.AddToScheme(s))

	version := schema.GroupVersion{Group: "example.com", Version: "v1"}
	s.AddKnownTypes(version, &Backup{})
	metav1.AddToGroupVersion(s, version)
	return s
}()
