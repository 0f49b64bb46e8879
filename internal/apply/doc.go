// Package apply writes the children and the status of a reconciled object. See
// contributing/decisions/0039-a-child-is-applied-only-if-it-differs.md.
//
// A child is written only if the cache leaves a doubt that it is right:
//
//	config.go     completes the user's configuration, with convert.go and nulls.go
//	lastwrite.go  remembers what the server has made of it
//	match.go      compares it with the cached child and its managedFields
//
// Client.Apply in write.go then takes these steps. Most writes need only the apply.
//
//	owner.go      checks that the owner controls the child, which adopt.go can bring about
//	seen.go       checks that the child is still what the reconcile has read
//	dropped.go    prepares the fields that an apply would not drop as users expect
//	              (the apply)
//	versions.go   moves managedFields out of the versions that a CRD has dropped
//	repair.go     patches what no apply can write, with merge.go and contradictions.go
//	refusal.go    names the other writers' fields that a lasting 422 points to
//	unowned.go    removes the items that a change of the CRD has left without an owner
//	takeover.go   makes the field manager the owner of what it has applied
//
// detached.go has the labels that take the place of an owner reference. prune.go deletes
// children, and status.go writes a status. client.go has the requests.
package apply
