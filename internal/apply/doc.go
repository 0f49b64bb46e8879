// Package apply writes the children and the status of a reconciled object. See
// contributing/decisions/0039-a-child-is-applied-only-if-it-differs.md.
//
// A child is written only if the cache leaves a doubt that it is right:
//
//	config.go    completes the user's configuration
//	lastwrite.go remembers what the server has made of it
//	match.go     compares it with the cached child and its managedFields
//
// Client.Apply in write.go then takes these steps. Most writes need only the apply.
//
//	owner.go     checks that the owner controls the child, or adopts it
//	seen.go      checks that the child is still what the reconcile has read
//	dropped.go   prepares the fields that an apply would not drop as users expect
//	             (the apply)
//	repair.go    removes the fields that contradict the configuration, after a 422
//	emptied.go   writes by a patch what the server refuses to empty by an apply
//	unowned.go   removes the items that a change of the CRD has left without an owner
//	takeover.go  makes the field manager the owner of what it has applied
//
// prune.go deletes children, and status.go writes a status. client.go has the requests.
package apply
