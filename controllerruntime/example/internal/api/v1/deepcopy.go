package v1

import (
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
)

// A real project lets controller-gen write this file. It is short because the
// spec and the status have no pointers, slices or maps.

// DeepCopy returns a copy that shares no memory with p.
func (p *Pool) DeepCopy() *Pool {
	copied := *p
	p.ObjectMeta.DeepCopyInto(&copied.ObjectMeta)
	return &copied
}

// DeepCopyObject implements runtime.Object.
func (p *Pool) DeepCopyObject() runtime.Object { return p.DeepCopy() }

// DeepCopyObject implements runtime.Object.
func (l *PoolList) DeepCopyObject() runtime.Object {
	copied := *l
	l.ListMeta.DeepCopyInto(&copied.ListMeta)
	copied.Items = slices.Clone(l.Items)
	for i := range l.Items {
		copied.Items[i] = *l.Items[i].DeepCopy()
	}
	return &copied
}
