package harktest

import (
	"fmt"
)

// Put stores objects exactly as they are, including status and
// deletionTimestamp, and replaces existing ones. It is meant to set up a state
// that requests cannot create. Nothing is validated, and finalizers are ignored.
// Missing namespaces are created. The stored objects get new resourceVersions;
// the arguments are not changed. Put stops with an error at the first object
// that has an unknown kind or cannot be stored.
func (s *Server) Put(objects ...Object) error {
	for _, obj := range objects {
		t, err := s.resolveTarget(obj)
		if err != nil {
			return err
		}
		stored, err := toTyped(t.Kind, obj)
		if err != nil {
			return err
		}

		if err := s.service.LoadOrReplace(t, stored); err != nil {
			return fmt.Errorf("harktest: put of %s %s: %w", t.Kind.GVK.Kind, t.Key(), err)
		}
	}
	return nil
}

// Drop removes objects at once, without a grace period and despite finalizers.
// Objects that do not exist are ignored. Drop stops with an error at the first
// object of an unknown kind.
func (s *Server) Drop(objects ...Object) error {
	for _, obj := range objects {
		t, err := s.resolveTarget(obj)
		if err != nil {
			return err
		}
		if err := s.service.ForceRemove(t); err != nil {
			return fmt.Errorf("harktest: drop of %s %s: %w", t.Kind.GVK.Kind, t.Key(), err)
		}
	}
	return nil
}
