package harktest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// Scenario describes a test for Check: the controller, and the steps that a user
// takes, such as creating and changing an object. Controller and Steps are
// required.
//
// Check plays a scenario hundreds of times, one run after the other. So its
// functions must not keep anything from an earlier run: make the state that they
// share in Setup.
type Scenario struct {
	// Setup is called before each run, on a new server. It loads CRDs and the
	// objects that exist from the start, and resets the state of Outside. If it
	// loads the controller's roles and bindings, Check reports each request that
	// they do not allow. It may be nil.
	Setup func(*Server) error
	// Controller runs the controller until ctx ends, as main would. All its
	// clients must be made from config. It is called again after a crash, so it
	// must create all its in-memory state anew. If it returns an error before ctx
	// ends, that counts as the exit of the process.
	//
	// It runs in virtual time, so it must not open a socket, as for metrics or
	// probes. For controller-runtime set Metrics.BindAddress to "0", and
	// Controller.SkipNameValidation. Also set Logger to klog.FromContext(ctx), so
	// that Check sees the errors of Reconcile.
	Controller func(ctx context.Context, config *rest.Config) error
	// Steps are what the user does, in this order. Check waits for the duration
	// of Settle after starting the controller, and after each step. The clock
	// begins at 2000-01-01 00:00:23 UTC, or up to 5 s later.
	Steps []Step

	// Outside returns the state outside of the cluster, such as the resources
	// of a fake cloud. It is compared like an object, as JSON. If a key has a
	// random part that differs between runs, Check replaces that part with a
	// wildcard, as in "app-*", and compares the number of such keys. It may be
	// nil.
	Outside func() any
	// Invariant returns an error for a state that must never occur. It is called
	// after each change by the controller, except those of Events and Leases, and
	// at the end of each step that the controller gets to finish. It may be nil.
	Invariant func(*Server) error
	// Others runs your stand-ins for controllers that the simulated cluster lacks,
	// such as that of another operator, until ctx ends. No faults are injected
	// into it. It may be nil.
	Others func(ctx context.Context, s *Server)
	// User is the name under which the controller has its permissions, such as
	// "system:serviceaccount:ops:operator". By default it is the ServiceAccount or
	// user whom the bindings of Setup allow most of the controller's requests, and
	// permissions are not checked if they allow none. Check then logs a note.
	//
	// Check follows the API server's rules. For example, a server-side apply that
	// creates an object needs both patch and create. A streaming list needs list besides
	// watch, because informers fall back to a list on servers that cannot stream.
	//
	// A controller can grant only what it holds, even in a dry run, or in a create of
	// an object that exists:
	//
	//   - A role needs all its permissions, or escalate. With an aggregationRule, it needs
	//     those of cluster-admin. escalate with resourceNames does not allow a create.
	//   - A binding needs all permissions of its role, or bind. If the role does not exist
	//     yet, it needs bind. So load the roles that the controller binds but does not create.
	//
	// These writes need a second permission too:
	//
	//   - The approval of a CertificateSigningRequest needs approve on signers, for the
	//     signer's name or for DOMAIN/*. A change of its status, or that of a
	//     PodCertificateRequest, needs sign. A ClusterTrustBundle with a signer needs attest.
	//   - As in Kubernetes 1.36, a change of allocation or reservedFor in a ResourceClaim needs
	//     the request's verb on resourceclaims/binding in all namespaces. A change of devices
	//     needs that verb with the prefix "arbitrary-node:" or "associated-node:" on
	//     resourceclaims/driver, for the driver's name. Check cannot verify the node.
	//   - The paramKind of an admission policy needs get on that kind in all namespaces. The
	//     paramRef of its binding needs get on that object, or list for a selector. To have
	//     these checked, load the CRD of the parameters, and the policy unless the controller
	//     creates it first.
	//
	// The default roles of Kubernetes, such as view and system:auth-delegator, need not be
	// loaded. There are two limits:
	//
	//   - Other operators extend view, edit and admin. So unless you load these roles,
	//     they allow everything in the API groups that Kubernetes itself does not serve.
	//   - A role or binding that a step creates, changes or deletes counts for the
	//     whole run.
	User string
	// EnforceOwnerReferences says that the controller must run on clusters with the
	// admission plugin OwnerReferencesPermissionEnforcement, such as OpenShift. There it
	// needs delete on an existing object to change its owner references, and update on an
	// owner's subresource finalizers to set blockOwnerDeletion. If it lacks these, Check
	// raises an alarm if this field is true, and logs a note otherwise.
	EnforceOwnerReferences bool
	// Settle is the virtual time from one step to the next, which must be enough
	// for the controller to finish its work. 0 means 1 minute.
	Settle time.Duration
	// JobDuration is how long the pod of a Job runs until it succeeds. 0 means 25
	// seconds. For Jobs that keep running, set it to a few hours.
	JobDuration time.Duration

	// Ignore lists objects and fields that may differ, as a report names them:
	// "configmaps/default/history", or "sites.example.com/* status.restarts". *
	// stands for any text, and a field includes those below it.
	Ignore []string
	// Accept lists known defects, as a report names them: one symptom under one
	// family of faults, such as "missing secrets/default/tls after a crash", or a
	// missing permission, such as "forbidden list secrets". They are logged, and do
	// not fail the test. * stands for any text.
	Accept []string
}

// Step is one thing that a user does. See also CreateStep, ChangeStep and DeleteStep.
type Step struct {
	// Name describes the step in reports, such as "scale to 3".
	Name string
	// Do must use new objects each time, because the server's methods write into
	// them. It should not wait for the controller.
	Do func(ctx context.Context, s *Server) error
}

// CreateStep returns a step that creates a copy of an object.
func CreateStep(object Object) Step {
	return Step{
		Name: "create " + nameOf(object),
		Do: func(ctx context.Context, s *Server) error {
			return s.Create(ctx, copyOf(object))
		},
	}
}

// ChangeStep returns a step that changes the newest version of an object, as
// Server.Change does.
func ChangeStep[T Object](name string, object T, change func(T)) Step {
	return Step{
		Name: name,
		Do: func(ctx context.Context, s *Server) error {
			newest := copyOf(object)
			return s.Change(ctx, newest, func() { change(newest) })
		},
	}
}

// DeleteStep returns a step that deletes an object. Like kubectl delete, it uses
// the propagation policy Background, so the pods of a Job are deleted too.
func DeleteStep(object Object) Step {
	return Step{
		Name: "delete " + nameOf(object),
		Do: func(ctx context.Context, s *Server) error {
			return s.Delete(ctx, copyOf(object), metav1.DeleteOptions{
				PropagationPolicy: new(metav1.DeletePropagationBackground),
			})
		},
	}
}

func copyOf[T Object](object T) T { return object.DeepCopyObject().(T) }

// nameOf returns the kind and name of an object, such as "Site web".
func nameOf(object Object) string {
	kind := object.GetObjectKind().GroupVersionKind().Kind
	if kind == "" {
		kind = reflect.Indirect(reflect.ValueOf(object)).Type().Name()
	}
	return kind + " " + object.GetName()
}

// validate returns an error if a required field is missing, or a duration is
// negative.
func (s *Scenario) validate() error {
	switch {
	case s.Controller == nil:
		return errors.New("Scenario.Controller is missing")
	case len(s.Steps) == 0:
		return errors.New("Scenario.Steps is empty: add at least the creation of an object")
	case slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Do == nil }):
		return errors.New("a step of Scenario.Steps has no Do")
	}
	return errors.Join(
		validateNonNegative("Scenario.Settle", s.Settle),
		validateNonNegative("Scenario.JobDuration", s.JobDuration),
	)
}

// describeStep names a step in a report. Steps count from 1, and 0 is the start
// of the controller.
func (s *Scenario) describeStep(step int) string {
	if step == 0 {
		return "the start"
	}
	return fmt.Sprintf("step %d (%s)", step, s.Steps[step-1].Name)
}
