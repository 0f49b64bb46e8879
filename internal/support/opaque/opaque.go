// Package opaque lets a public type carry an internal value that only Hark's own
// packages can reach.
//
// Users pass a kube.Client or a replicas.Elector from one of Hark's packages to
// another, and the receiving package needs the implementation behind it. An
// exported accessor would make that implementation part of the API. Instead, the
// public type embeds a [Handle] under a private name:
//
//	type Elector struct{ handle }
//
//	type handle = opaque.Handle[*election.Elector]
//
// opaque.Unwrap(elector) then returns the *election.Elector. The compiler checks
// the types, and go doc shows none of this.
package opaque

// Handle holds an internal value. The zero Handle holds the zero value of T.
type Handle[T any] struct{ value T }

func (h Handle[T]) unwrap() T { return h.value }

// Wrapper is implemented by a Handle, and by each type that embeds one.
type Wrapper[T any] interface{ unwrap() T }

// Wrap returns a Handle that holds value.
func Wrap[T any](value T) Handle[T] { return Handle[T]{value} }

// Unwrap returns the internal value behind a public one, which must not be nil.
func Unwrap[T any](public Wrapper[T]) T { return public.unwrap() }
