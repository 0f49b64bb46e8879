// Package cached reads the objects of one kind from its informers, without decoding them. It joins what a read needs:
// several informers with overlapping selections, the wait for own writes, the tracking of reads, and objects on demand.
// hark.Cache gives the results a Go type.
package cached

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Kind has the informers of one kind. Its fields do not change, so it is safe for concurrent use.
type Kind struct {
	Kind      *kube.Kind
	Informers []*factory.Shared // at least one; their selections may overlap
	// Reads records the reads. It may be nil, unless OnDemand is set.
	Reads *reads.Kind
	// OnDemand says that an informer has only the identities of its objects.
	OnDemand bool
}

// Reader says who reads. The zero Reader takes what the stores have, and never waits. That suits a mapping, which must
// not block the events: each change that the stores lack will have an event of its own.
type Reader struct {
	// Patience says how long a read waits for the result of a write. If it is set, a read of a stale cache fails too.
	Patience *informer.Patience
	// Run records the reads of a reconcile.
	Run reads.Run
}

func (r Reader) isReconcile() bool { return r.Patience != nil && r.Patience.IsWorker }

// ReaderFor returns the Reader of a reconcile.
func ReaderFor(r *controller.Reconcile, run reads.Run) Reader {
	reader := Reader{Patience: &factory.ReconcilePatience, Run: run}
	if r.FollowsWait {
		reader.Patience = &factory.RepeatPatience
	}
	return reader
}

// Namespaced asks an informer, because an optional kind is a guess.
func (k *Kind) Namespaced() bool { return k.Informers[0].Source.Kind().Namespaced }

// Get returns one object. The errors are those of factory.Shared.Get and AwaitKnown, or of a request on demand. The
// key of a cluster-scoped kind must have no namespace.
func (k *Kind) Get(ctx context.Context, r Reader, name watch.Key) (*watch.Object, error) {
	record := k.Reads.RecordGet(r.Run, name)
	if err := k.awaitKnown(ctx, r, informer.Read{Key: name}); err != nil {
		return nil, err
	}
	object, err := Newest(k.Informers, name)
	if err == nil && k.OnDemand {
		return k.getOnDemand(ctx, r, record, name)
	}
	return object, err
}

// awaitKnown returns an error if an informer cannot answer a read. It may block for a moment.
func (k *Kind) awaitKnown(ctx context.Context, r Reader, read informer.Read) error {
	if r.Patience == nil {
		return nil
	}
	if !r.Patience.IsWorker {
		read.Matches = nil // no event would repeat this read
	}
	for _, i := range k.Informers {
		if err := i.AwaitKnown(ctx, read, *r.Patience); err != nil {
			return err
		}
	}
	return nil
}

// Newest returns the newest version of an object in any store. The errors are those of factory.Shared.Get.
func Newest(informers []*factory.Shared, name watch.Key) (newest *watch.Object, failure error) {
	for _, i := range informers {
		switch o, err := i.Get(name); {
		case err == nil && isNewer(o, newest):
			newest = o
		case err != nil:
			failure = moreTelling(failure, err)
		}
	}
	if newest != nil {
		return newest, nil
	}
	return nil, failure
}

// moreTelling returns the error of Get that says more about an object. a may be nil.
func moreTelling(a, b error) error {
	rank := func(err error) int {
		isNotFound := apierrors.IsNotFound(err)
		switch isOutside := errors.Is(err, factory.ErrOutsideSelection); {
		case err == nil:
			return 0
		case isOutside && !isNotFound: // the key is not watched
			return 1
		case isOutside: // it is absent, or a selector leaves it out
			return 2
		case !isNotFound: // the answer will be known later
			return 3
		}
		return 4
	}
	if rank(b) > rank(a) {
		return b
	}
	return a
}

func isNewer(o, than *watch.Object) bool {
	return than == nil || (*wire.Object)(than).Version().Older((*wire.Object)(o).Version())
}

// getOnDemand returns the content of an object that an informer has.
func (k *Kind) getOnDemand(ctx context.Context, r Reader, record reads.Record, name watch.Key) (*watch.Object, error) {
	end, err := k.beginRead(r, name.Namespace)
	if err != nil {
		return nil, err
	}
	defer end()
	whole, err := k.Reads.Complete(ctx, record, []watch.Key{name}, nil)
	if err != nil {
		return nil, fmt.Errorf("hark: get %s %s: %w", k.Kind, name, &controller.RequestError{Err: err})
	}
	if len(whole) > 0 {
		return whole[0], nil
	}
	for _, i := range k.Informers {
		err = moreTelling(err, i.AbsenceError(name))
	}
	return nil, err
}
