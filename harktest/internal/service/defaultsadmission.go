package service

import (
	registrationv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// setAdmissionDefaults sets the defaults of webhooks and policies.
func setAdmissionDefaults(obj runtime.Object) {
	switch o := obj.(type) {
	case *registrationv1.MutatingWebhookConfiguration:
		for i := range o.Webhooks {
			w := &o.Webhooks[i]
			setDefaultPointer(&w.ReinvocationPolicy, registrationv1.NeverReinvocationPolicy)
			defaultWebhook(&w.FailurePolicy, &w.MatchPolicy, &w.NamespaceSelector, &w.ObjectSelector, &w.TimeoutSeconds, &w.ClientConfig, w.Rules)
		}
	case *registrationv1.ValidatingWebhookConfiguration:
		for i := range o.Webhooks {
			w := &o.Webhooks[i]
			defaultWebhook(&w.FailurePolicy, &w.MatchPolicy, &w.NamespaceSelector, &w.ObjectSelector, &w.TimeoutSeconds, &w.ClientConfig, w.Rules)
		}
	case *registrationv1.ValidatingAdmissionPolicy:
		setDefaultPointer(&o.Spec.FailurePolicy, registrationv1.Fail)
		setMatchResourcesDefaults(o.Spec.MatchConstraints)
	case *registrationv1.ValidatingAdmissionPolicyBinding:
		setMatchResourcesDefaults(o.Spec.MatchResources)
	case *registrationv1.MutatingAdmissionPolicy:
		setDefaultPointer(&o.Spec.FailurePolicy, registrationv1.Fail)
		setMatchResourcesDefaults(o.Spec.MatchConstraints)
	case *registrationv1.MutatingAdmissionPolicyBinding:
		setMatchResourcesDefaults(o.Spec.MatchResources)
	}
}

func defaultWebhook(failure **registrationv1.FailurePolicyType, match **registrationv1.MatchPolicyType, namespaces, objects **metav1.LabelSelector,
	seconds **int32, client *registrationv1.WebhookClientConfig, rules []registrationv1.RuleWithOperations) {
	setDefaultPointer(failure, registrationv1.Fail)
	setDefaultPointer(match, registrationv1.Equivalent)
	setDefaultPointer(namespaces, metav1.LabelSelector{})
	setDefaultPointer(objects, metav1.LabelSelector{})
	setDefaultPointer(seconds, 10)
	if client.Service != nil {
		setDefaultPointer(&client.Service.Port, 443)
	}
	for i := range rules {
		setDefaultPointer(&rules[i].Scope, registrationv1.AllScopes)
	}
}

func setMatchResourcesDefaults(m *registrationv1.MatchResources) {
	if m == nil {
		return
	}
	setDefaultPointer(&m.MatchPolicy, registrationv1.Equivalent)
	setDefaultPointer(&m.NamespaceSelector, metav1.LabelSelector{})
	setDefaultPointer(&m.ObjectSelector, metav1.LabelSelector{})
	for _, rules := range [][]registrationv1.NamedRuleWithOperations{m.ResourceRules, m.ExcludeResourceRules} {
		for i := range rules {
			setDefaultPointer(&rules[i].Scope, registrationv1.AllScopes)
		}
	}
}
