package harktest

import (
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"
)

// This file contains the methods that set up the state of a test, bypassing the
// rules of the API.

// Put stores objects with the content that they have, including status and
// deletionTimestamp, and replaces existing ones. It is meant to set up a state
// that requests cannot create, so it skips the validation of a request, and
// ignores finalizers. Like Preload, it fills in defaults and missing metadata,
// and creates missing namespaces. The stored objects get new resourceVersions;
// the arguments are not changed. Put stops with an error at the first object
// that has an unknown kind or cannot be stored.
func (s *Server) Put(objects ...Object) error {
	for _, obj := range objects {
		t, err := s.resolveTarget(obj)
		if err != nil {
			return err
		}
		stored, err := toStoredType(t.Kind, obj)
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

// Preload stores objects quickly, including their status, as the initial state
// of a test. It skips the validation of a request, but each object needs a
// name. Missing defaults, UIDs, times, generations and pod phases are filled
// in, and missing namespaces are created. The server may keep the arguments, so
// the caller must not use them again.
//
// Preload stops with an error at the first object that exists already, has an
// unknown kind or an invalid name, or is a CustomResourceDefinition that cannot
// be served. A Namespace that exists is replaced instead.
func (s *Server) Preload(objects ...Object) error {
	for _, obj := range objects {
		if err := s.preload(obj); err != nil {
			return fmt.Errorf("harktest: %w", err)
		}
	}
	return nil
}

// preload stores one object for Preload or Load.
func (s *Server) preload(obj Object) error {
	t, err := s.resolveTargetUnprefixed(obj)
	if err != nil {
		return err
	}

	// A typed object needs no copy if it has the stored type, because the caller
	// gives it up.
	loaded := runtime.Object(obj)
	if t.Kind.IsUnstructured() || reflect.TypeOf(obj) != reflect.TypeOf(t.Kind.New()) {
		loaded, err = toStoredType(t.Kind, obj)
	}
	if err == nil {
		err = s.service.Load(t, loaded)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", t.Kind.GVK.Kind, t.Key(), err)
	}
	return nil
}
