package engine

import (
	"context"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/watch"
)

// Program is what an Engine runs for an object. Package hook implements it with
// external processes. It must be safe for concurrent use, and return soon after
// ctx ends.
type Program interface {
	// Run returns hook.ErrAgain to be run again without a failure, and a
	// *hook.ParkError to park the key. Any other error is a failure.
	Run(ctx context.Context, r *hook.Request) (hook.Result, error)
}

// Options configures an Engine. Package runner derives it from the flags of
// "hark run". Program is required, and so are the callbacks whose names begin
// with On, unless they say otherwise.
type Options struct {
	// Options of the controller. The engine sets Reconcile, OnEnd and Lane, and
	// calls AfterEnd only for runs.
	controller.Options

	// Program is run for the changes that On and When select.
	Program Program

	// On holds the types of changes that cause runs.
	On map[watch.EventType]bool

	// When selects the changes that cause runs, by the states after and before.
	// A state is nil if the object does not exist. A nil When selects all.
	When func(object, old map[string]any) (bool, error)

	// EdgeTriggered says that On and When select changes which a list of the
	// objects does not show, so a later process cannot make up for them.
	EdgeTriggered bool

	// Relations holds the relations of all calls of AddRelated and AddOptional.
	Relations []Relation

	// Finalizer and FormerFinalizers are the names of finalizer.Options; ""
	// means none.
	Finalizer        string
	FormerFinalizers []string

	// LaneLabel is the label whose value is the lane of an object. Lanes get equal
	// shares of the workers' time. Objects without the label get the lane of
	// Queue.Lane.
	LaneLabel string

	// Resync is passed on as informer.HandlerOptions.Resync.
	Resync time.Duration

	// ManagerNamed says that the user chose FieldManager, so the program is
	// taken to write under that name.
	ManagerNamed bool

	// Once ends Run when each object of the first lists is done or parked,
	// that is, no longer retried. So that no program can keep the engine
	// running, every try counts for MaxTries, and RequeueAfter is ignored. A
	// cleanup that returns it fails.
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
