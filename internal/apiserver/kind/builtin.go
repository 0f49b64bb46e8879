package kind

import (
	"reflect"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	eventsv1 "k8s.io/api/events/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	networkingv1 "k8s.io/api/networking/v1"
	nodev1 "k8s.io/api/node/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	resourcev1 "k8s.io/api/resource/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	migrationv1 "k8s.io/api/storagemigration/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// This file lists the kinds that every Registry starts with. To serve another
// built-in kind, add a row to builtinTable. If its updates follow unusual
// rules, also list it in update.go.

// builtinEntry is a row in the table of built-in kinds.
type builtinEntry struct {
	// object is an empty object of the kind's Go type. It is nil if k8s.io/api
	// lacks the type.
	object runtime.Object

	// names lists the plural and then the short names, separated by spaces, as in
	// "configmaps cm". If object is nil, no Go type supplies the name of the
	// kind, so that follows the plural, as in "apiservices/APIService".
	names string

	// features lists any of these words:
	//
	//	cluster        is not namespaced
	//	status, scale  has that subresource
	//	gen            has a generation
	//	all, ext       is in the category "all" or "api-extensions"
	//	orphan         has the default propagation policy Orphan
	//	nocollection   does not support deletecollection
	//	create         supports only create
	features string
}

// groupEntries holds the rows for one version of one API group.
type groupEntries struct {
	group, version string
	entries        []builtinEntry
}

// builtinTable holds the stable kinds, in the order of a server's discovery
// document.
var builtinTable = []groupEntries{
	{"", "v1", []builtinEntry{
		{&corev1.Binding{}, "bindings", "create"},
		{&corev1.ConfigMap{}, "configmaps cm", ""},
		{&corev1.Endpoints{}, "endpoints ep", ""},
		{&corev1.Event{}, "events ev", ""},
		{&corev1.LimitRange{}, "limitranges limits", ""},
		{&corev1.Namespace{}, "namespaces ns", "cluster status nocollection"},
		{&corev1.Node{}, "nodes no", "cluster status"},
		{&corev1.PersistentVolumeClaim{}, "persistentvolumeclaims pvc", "status"},
		{&corev1.PersistentVolume{}, "persistentvolumes pv", "cluster status"},
		{&corev1.Pod{}, "pods po", "status all gen"},
		{&corev1.PodTemplate{}, "podtemplates", "gen"},
		{&corev1.ReplicationController{}, "replicationcontrollers rc", "status scale all gen orphan"},
		{&corev1.ResourceQuota{}, "resourcequotas quota", "status"},
		{&corev1.Secret{}, "secrets", ""},
		{&corev1.ServiceAccount{}, "serviceaccounts sa", ""},
		{&corev1.Service{}, "services svc", "status all"},
	}},
	{"apiregistration.k8s.io", "v1", []builtinEntry{
		{nil, "apiservices/APIService", "cluster status ext"},
	}},
	{"apps", "v1", []builtinEntry{
		{&appsv1.ControllerRevision{}, "controllerrevisions", ""},
		{&appsv1.DaemonSet{}, "daemonsets ds", "status all gen"},
		{&appsv1.Deployment{}, "deployments deploy", "status scale all gen"},
		{&appsv1.ReplicaSet{}, "replicasets rs", "status scale all gen"},
		{&appsv1.StatefulSet{}, "statefulsets sts", "status scale all gen"},
	}},
	{"events.k8s.io", "v1", []builtinEntry{
		{&eventsv1.Event{}, "events ev", ""},
	}},
	{"authentication.k8s.io", "v1", []builtinEntry{
		{&authenticationv1.SelfSubjectReview{}, "selfsubjectreviews", "cluster create"},
		{&authenticationv1.TokenReview{}, "tokenreviews", "cluster create"},
	}},
	{"authorization.k8s.io", "v1", []builtinEntry{
		{&authorizationv1.LocalSubjectAccessReview{}, "localsubjectaccessreviews", "create"},
		{&authorizationv1.SelfSubjectAccessReview{}, "selfsubjectaccessreviews", "cluster create"},
		{&authorizationv1.SelfSubjectRulesReview{}, "selfsubjectrulesreviews", "cluster create"},
		{&authorizationv1.SubjectAccessReview{}, "subjectaccessreviews", "cluster create"},
	}},
	{"autoscaling", "v2", []builtinEntry{
		{&autoscalingv2.HorizontalPodAutoscaler{}, "horizontalpodautoscalers hpa", "status all gen"},
	}},
	{"batch", "v1", []builtinEntry{
		{&batchv1.CronJob{}, "cronjobs cj", "status all gen"},
		{&batchv1.Job{}, "jobs", "status all gen orphan"},
	}},
	{"certificates.k8s.io", "v1", []builtinEntry{
		{
			&certificatesv1.CertificateSigningRequest{},
			"certificatesigningrequests csr",
			"cluster status",
		},
		{&certificatesv1.ClusterTrustBundle{}, "clustertrustbundles", "cluster"},
		{&certificatesv1.PodCertificateRequest{}, "podcertificaterequests", "status"},
	}},
	{"networking.k8s.io", "v1", []builtinEntry{
		{&networkingv1.IngressClass{}, "ingressclasses", "cluster gen"},
		{&networkingv1.Ingress{}, "ingresses ing", "status gen"},
		{&networkingv1.IPAddress{}, "ipaddresses ip", "cluster"},
		{&networkingv1.NetworkPolicy{}, "networkpolicies netpol", "gen"},
		{&networkingv1.ServiceCIDR{}, "servicecidrs", "cluster status"},
	}},
	{"policy", "v1", []builtinEntry{
		{&policyv1.PodDisruptionBudget{}, "poddisruptionbudgets pdb", "status gen"},
	}},
	{"rbac.authorization.k8s.io", "v1", []builtinEntry{
		{&rbacv1.ClusterRoleBinding{}, "clusterrolebindings", "cluster"},
		{&rbacv1.ClusterRole{}, "clusterroles", "cluster"},
		{&rbacv1.RoleBinding{}, "rolebindings", ""},
		{&rbacv1.Role{}, "roles", ""},
	}},
	{"storage.k8s.io", "v1", []builtinEntry{
		{&storagev1.CSIDriver{}, "csidrivers", "cluster"},
		{&storagev1.CSINode{}, "csinodes", "cluster"},
		{&storagev1.CSIStorageCapacity{}, "csistoragecapacities", ""},
		{&storagev1.StorageClass{}, "storageclasses sc", "cluster"},
		{&storagev1.VolumeAttachment{}, "volumeattachments", "cluster status"},
		{&storagev1.VolumeAttributesClass{}, "volumeattributesclasses vac", "cluster"},
	}},
	{"admissionregistration.k8s.io", "v1", []builtinEntry{
		{&admissionv1.MutatingAdmissionPolicy{}, "mutatingadmissionpolicies", "cluster ext gen"},
		{
			&admissionv1.MutatingAdmissionPolicyBinding{},
			"mutatingadmissionpolicybindings",
			"cluster ext gen",
		},
		{
			&admissionv1.MutatingWebhookConfiguration{},
			"mutatingwebhookconfigurations",
			"cluster ext gen",
		},
		{
			&admissionv1.ValidatingAdmissionPolicy{},
			"validatingadmissionpolicies",
			"cluster status ext gen",
		},
		{
			&admissionv1.ValidatingAdmissionPolicyBinding{},
			"validatingadmissionpolicybindings",
			"cluster ext gen",
		},
		{
			&admissionv1.ValidatingWebhookConfiguration{},
			"validatingwebhookconfigurations",
			"cluster ext gen",
		},
	}},
	{"apiextensions.k8s.io", "v1", []builtinEntry{
		{
			nil,
			"customresourcedefinitions/CustomResourceDefinition crd crds",
			"cluster status ext gen",
		},
	}},
	{"scheduling.k8s.io", "v1", []builtinEntry{
		{&schedulingv1.PriorityClass{}, "priorityclasses pc", "cluster gen"},
	}},
	{"coordination.k8s.io", "v1", []builtinEntry{
		{&coordinationv1.Lease{}, "leases", ""},
	}},
	{"node.k8s.io", "v1", []builtinEntry{
		{&nodev1.RuntimeClass{}, "runtimeclasses", "cluster"},
	}},
	{"discovery.k8s.io", "v1", []builtinEntry{
		{&discoveryv1.EndpointSlice{}, "endpointslices", "gen"},
	}},
	{"resource.k8s.io", "v1", []builtinEntry{
		{&resourcev1.DeviceClass{}, "deviceclasses", "cluster gen"},
		{&resourcev1.DeviceTaintRule{}, "devicetaintrules", "cluster status gen"},
		{&resourcev1.ResourceClaim{}, "resourceclaims", "status"},
		{&resourcev1.ResourceClaimTemplate{}, "resourceclaimtemplates", ""},
		{&resourcev1.ResourceSlice{}, "resourceslices", "cluster gen"},
	}},
	{"flowcontrol.apiserver.k8s.io", "v1", []builtinEntry{
		{&flowcontrolv1.FlowSchema{}, "flowschemas", "cluster status gen"},
		{
			&flowcontrolv1.PriorityLevelConfiguration{},
			"prioritylevelconfigurations",
			"cluster status gen",
		},
	}},
	{"storagemigration.k8s.io", "v1", []builtinEntry{
		{&migrationv1.StorageVersionMigration{}, "storageversionmigrations", "cluster status"},
	}},
}

// The kinds of the subresources whose body is not the object itself.
var (
	bindingGVK  = corev1.SchemeGroupVersion.WithKind("Binding")
	evictionGVK = policyv1.SchemeGroupVersion.WithKind("Eviction")
	scaleGVK    = autoscalingv1.SchemeGroupVersion.WithKind("Scale")
)

// subresourceTypes holds the types that occur only as the bodies of
// subresources, and so have no row in builtinTable.
var subresourceTypes = map[schema.GroupVersionKind]reflect.Type{
	scaleGVK:    reflect.TypeFor[autoscalingv1.Scale](),
	evictionGVK: reflect.TypeFor[policyv1.Eviction](),
}

// builtinKinds returns the built-in kinds, newly allocated for one Registry.
func builtinKinds() []*Kind {
	var kinds []*Kind
	for _, g := range builtinTable {
		groupVersion := schema.GroupVersion{Group: g.group, Version: g.version}
		for _, entry := range g.entries {
			kinds = append(kinds, entry.toKind(groupVersion))
		}
	}
	return kinds
}

// toKind returns the kind that a row describes. It is unstructured if
// k8s.io/api has no type for it.
func (e builtinEntry) toKind(groupVersion schema.GroupVersion) *Kind {
	names := strings.Fields(e.names)
	plural, kindName, _ := strings.Cut(names[0], "/")
	k := &Kind{Plural: plural, Short: names[1:], Namespaced: true}

	if e.object != nil {
		k.SetType(e.object)
		kindName = k.typ.Name()
	}
	k.GVK = groupVersion.WithKind(kindName)

	for feature := range strings.FieldsSeq(e.features) {
		k.enableFeature(feature)
	}
	k.addUniqueFeatures()
	return k
}

// enableFeature applies one word of builtinEntry.features.
func (k *Kind) enableFeature(feature string) {
	switch feature {
	case "cluster":
		k.Namespaced = false
	case "status":
		k.Status = true
	case "gen":
		k.Generation = true
	case "scale":
		k.Scale = &Scale{Spec: "spec.replicas", Status: "status.replicas", Selector: "spec.selector"}
	case "all":
		k.Categories = append(k.Categories, "all")
	case "ext":
		k.Categories = append(k.Categories, "api-extensions")
	case "orphan":
		k.OrphansByDefault = true
	case "create":
		k.Verbs = []string{"create"}
	case "nocollection":
		k.Verbs = []string{"create", "delete", "get", "list", "patch", "update", "watch"}
	default:
		panic("kind: unknown feature " + feature)
	}
}

// addUniqueFeatures adds the subresources and warnings that only one kind has,
// and for which the table therefore has no word.
func (k *Kind) addUniqueFeatures() {
	switch k.StorageName() {
	case "pods":
		k.Extra = []Subresource{
			{Name: "binding", GVK: bindingGVK, Verbs: []string{"create"}},
			{Name: "eviction", GVK: evictionGVK, Verbs: []string{"create"}},
			{Name: "log", GVK: k.GVK, Verbs: []string{"get"}},
		}
	case "endpoints":
		k.Warning = "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"
	case "jobs.batch":
		k.OrphanWarning = "child pods are preserved by default when jobs are deleted; " +
			"set propagationPolicy=Background to remove them " +
			"or set propagationPolicy=Orphan to suppress this warning"
	case "namespaces":
		k.Extra = []Subresource{
			{Name: "finalize", GVK: k.GVK, Verbs: []string{"update"}},
		}
	case "certificatesigningrequests.certificates.k8s.io":
		k.Extra = []Subresource{
			{Name: "approval", GVK: k.GVK, Verbs: []string{"get", "patch", "update"}},
		}
	}
}
