package story

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestUnindexDependent_forgetsAnOwnerWithoutDependents(t *testing.T) {
	s := &Story{
		dependents: map[types.UID]map[Ref]struct{}{},
		ownerRefs:  map[Ref][]metav1.OwnerReference{},
	}

	s.indexDependent(Ref{}, []metav1.OwnerReference{{UID: "owner"}})
	s.unindexDependent(Ref{})
	if len(s.dependents) > 0 {
		t.Errorf("the index holds %v; want nothing", s.dependents)
	}
}
