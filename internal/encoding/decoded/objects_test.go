package decoded

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/kube"
)

var (
	podKind        = kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Pod")}
	deploymentKind = kube.Kind{GVK: appsv1.SchemeGroupVersion.WithKind("Deployment")}
	widgetKind     = kube.Kind{
		GVK: schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"},
	}
)
