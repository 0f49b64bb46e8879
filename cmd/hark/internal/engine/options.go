package engine

import (
	"context"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/watch"
)

// Program handles one object. It must be safe for concurrent use, and end soon
// after ctx.
type Program interface {
	// Run returns hook.ErrAgain to be run again without a failure, and a
	// *hook.ParkError to park the key. Any other error is a failure.
	Run(ctx context.Context, r *hook.Request) (hook.Result, error)
}

// Options of an Engine. Program and the functions whose names begin with On are
// required.
type Options struct {
	// Options of the controller. The engine sets Reconcile, OnEnd and Lane, and
	// calls AfterEnd only for runs.
	controller.Options

	Program Program

	// On has the types of changes that cause runs.
	On map[watch.EventType]bool

	// When selects the changes that cause runs, by the states after and before.
	// A state is nil if the object does not exist. A nil When selects all.
	When func(object, old map[string]any) (bool, error)

	// EdgeTriggered says that On and When select changes which a list of the
	// objects does not show.
	EdgeTriggered bool

	// Relations has the relations of all calls of AddRelated and AddOptional.
	Relations []Relation

	// Finalizer and FormerFinalizers are the names of finalizer.Options; ""
	// means none.
	Finalizer        string
	FormerFinalizers []string

	// LaneLabel is the label whose value is the lane of an object. Objects
	// without it get the lane of Queue.Lane.
	LaneLabel string

	// Resync is passed on as informer.HandlerOptions.Resync.
	Resync time.Duration

	// ManagerNamed says that the program certainly writes under FieldManager.
	ManagerNamed bool

	// Once ends Run when the objects of the first lists are done or parked.
	// RequeueAfter is then ignored, or fails a clean-up. Every try counts for
	// MaxTries, so that no program can keep the engine running.
	Once bool

	// WaitsForNamespaces makes Once wait for the namespaces whose lists are
	// forbidden.
	WaitsForNamespaces bool

	// ManagedFields keeps metadata.managedFields in requests.
	ManagedFields bool

	// State is the state that an earlier engine saved, or nil.
	State *State

	// Save is called with the changed state, at most once a second and at the
	// end. It may be nil.
	Save func(*State) error

	// OnCheck is called before the input of a run is checked with the server.
	// The function that it returns is called after the check. OnCheck may be
	// nil.
	OnCheck func() (done func())

	// OnPatch is passed on as finalizer.Options.OnPatch.
	OnPatch func() (done func())

	// OnLeft is called with keys whose changes were not run, and which no other
	// process may see.
	OnLeft func([]controller.Key)

	// OnFinalizersLeft is passed on as finalizer.Options.OnLeftScope.
	OnFinalizersLeft func([]controller.Key)

	// OnWhenError is called with each error of When.
	OnWhenError func(controller.Key, error)

	// OnSaveError is called when a periodic Save fails.
	OnSaveError func(error)
}
