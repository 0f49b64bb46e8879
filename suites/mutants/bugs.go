package main

import "path"

// bug is one edit of a file.
type bug struct {
	name string
	file string // from the repository's root
	// right is a text that the file has exactly once.
	right string
	// wrong replaces right. In it, BUG is a condition that is true while this bug is on, and RIGHT stands for
	// right. While BUG is false, the code must behave as before.
	wrong string
}

// area returns the name of the bug's package.
func (b bug) area() string { return path.Base(path.Dir(b.file)) }

// The usual edits.
const (
	omit   = "if !BUG { RIGHT }" // of statements
	always = "(BUG || RIGHT)"    // of a condition
	never  = "(!BUG && RIGHT)"   // of a condition
)

const (
	core      = "internal/controller/"
	finalizer = "internal/finalizer/"
	reads     = "internal/reads/"
	factory   = "internal/factory/"
	untyped   = "internal/untyped/"
	engine    = "cmd/hark/internal/cli/engine/"
)

var bugs = []bug{
	// The core.
	{"deletion-ignored", core + "source.go", "e.Cause == watch.CauseInitial", "RIGHT || BUG && s.Primary && e.New == nil"},
	{"relist-ignored", core + "source.go", "keys, err := c.mapEvent(s, kind, e)\n\tif s.Primary", "if BUG && e.Cause == watch.CauseRelist { return }\nRIGHT"},
	{"change-in-backoff-dropped", core + "source.go", "e.Cause != watch.CauseResync", never},
	{"delayed-enqueue-dropped", core + "source.go", "c.queue.AddWith(k, o)", "if !BUG || o.After <= 0 { RIGHT }"},
	{"handler-left-behind", core + "controller.go", "c.closeHandlers()", omit},

	// Terms.
	{"term-without-list", core + "term.go", "if g.lease != nil {\n\t\tselect {", "if !BUG && g.lease != nil {\nselect {"},
	{"takeover-queues-nothing", core + "term.go", "c.enqueueObjects(t.Has, t.Reason())", "if !BUG || g.lease == nil { RIGHT }"},
	{"held-keys-dropped", core + "term.go", "if earlier, isHeld := t.held[k]; isHeld {", "if BUG && t.state == suspended { return }\nRIGHT"},
	{"late-renewal-ends-term", core + "term.go", "!g.lease.Resumed", always},
	{"hand-over-does-not-wait", core + "term.go", "\t\t\tt.close(g)", "if !BUG || g.lease == nil { RIGHT }"},
	{"gate-not-asked-again", core + "term.go", "if !t.admits(r) {", "if !BUG && !t.admits(r) {"},
	{"stuck-releases-lease", core + "term.go", "r.allowRelease = g.lease.LetExpire()", omit},
	{"ended-reconcile-keeps-lease", core + "reconcile.go", "r.allowRelease()", omit},
	{"stopped-controller-stays-member", core + "controller.go", "member.Leave()", omit},
	{"lost-lease-cancels-nothing", core + "reconcile.go", "cancel(replicas.ErrLeaseLost)", omit},

	// Overflows.
	{"overflow-ignored", core + "overflow.go", "\t\tc.EnqueueAll()\n", omit + "\n"},
	{"failed-mapping-ignored", core + "scope.go", "\tc.EnqueueAll()\n", omit + "\n"},
	{"overflow-in-pause-dropped", core + "overflow.go", "if len(c.overflows.requested) == 0 {", "if BUG && rounds > 0 && len(c.overflows.requested) > 0 { <-c.overflows.requested }\nRIGHT"},
	{"observed-write-replaced", "internal/untyped/sink.go", "s.writer.ShowsUndelivered()", never},

	// The finalizer.
	{"patch-without-version", finalizer + "source.go", `body, err := json.Marshal(`, "if BUG { delete(metadata, \"resourceVersion\") }\nRIGHT"},
	{"all-finalizers-removed", finalizer + "names.go", "return slices.DeleteFunc(names, f.isOwnName)", "if BUG { return nil }\nRIGHT"},
	{"former-name-ignored", finalizer + "names.go", "slices.Contains(f.options.Former, name)", never},
	{"filter-hides-finalizer", finalizer + "names.go", "!f.IsCurrent(e.Old) || ", "!BUG && RIGHT"},
	{"requeue-completes-cleanup", finalizer + "finalizer.go", "result.RequeueAfter <= 0", always},
	{"unselected-is-cleaned-up", finalizer + "finalizer.go", "case current.Deleting():", "case current.Deleting(), BUG && r.Object == nil:"},
	{"vanished-without-cleanup", finalizer + "finalizer.go", "if rec.cleanup != done {", "if !BUG && rec.cleanup != done {"},
	{"uid-not-compared", finalizer + "finalizer.go", "a.UID() == b.UID()", always},
	{"caches-prove-deletion", finalizer + "finalizer.go", "mayExist && rec.unprotected.IsZero()", never},
	{"successor-forgotten", finalizer + "finalizer.go", "if successor != nil {", "if !BUG && successor != nil {"},
	{"unselected-deletion-missed", finalizer + "source.go", "!concerned", always},
	{"selected-object-released", finalizer + "source.go", "isOutdated || selected", "isOutdated || !BUG && selected"},
	{"overflow-skips-records", finalizer + "finalizer.go", "core.ListenToOverflows(f.enqueueUnprotected)", omit},
	{"stop-skips-cleanups", finalizer + "term.go", "t.Finish(ctx, keys, f.isUnprotected)", omit},
	{"lost-cleanup-not-reported", finalizer + "term.go", "len(lost) > 0", never},

	// Tracked reads.
	{"missing-object-not-tracked", "cache.go", "record := kind.reads.RecordGet(c.run, k)", "if _, err := kind.newestObject(k); BUG && err != nil { return nil, err }\nRIGHT"},
	{"list-left-unnoticed", reads + "kind.go", "reads := slices.Concat(oldLists, newLists)", "if BUG { oldLists = nil }\nRIGHT"},
	{"list-entered-unnoticed", reads + "kind.go", "if r := t.reads[k.objectID(e.Key)]; r != nil {", "if BUG && len(oldLists) == 0 { reads = nil }\nRIGHT"},
	{"running-reader-not-woken", reads + "kind.go", "keys = append(keys, controller.Key{Resource: t.resource, Key: d.reader.key})", "if !BUG || d.reader.seen == nil { RIGHT }"},
	{"repeated-read-dropped", reads + "tracker.go", "r.seen[id] = seenRead{dependency: made, renewed: true}", "if !BUG || r.seen[id].dependency == nil { RIGHT }"},
	{"failure-replaces-reads", reads + "tracker.go", "t.endRun(r, ended.Err == nil)", "t.endRun(r, BUG || ended.Err == nil)"},
	{"reads-outlive-key", reads + "tracker.go", "isLast(ended)", never},
	{"reads-outlive-term", "controller.go", "r.core.Listen(r.tracker)", omit},

	// Objects on demand.
	{"outdated-content-kept", reads + "demand.go", "versionOf(stored) == f.asked", always},
	{"identity-taken-for-content", reads + "demand.go", "if !s.needsFetch() {", "if BUG || !s.needsFetch() {"},
	{"failed-fetch-is-absence", reads + "fetch.go", "r.err != nil {\n\t\treturn", "!BUG && RIGHT"},
	{"fetch-ahead-not-shown", reads + "fetch.go", "p.informer.Observe(identity)", omit},
	{"first-reader-ends-fetch", reads + "fetch.go", "r.readers == 0", always},
	{"content-never-freed", reads + "kind.go", "k.release(r)", omit},

	// Shared informers.
	{"first-user-stops-informer", factory + "informer.go", "i.users > 0", never},
	{"informer-never-stopped", factory + "informer.go", "i.users--", omit},
	{"index-left-behind", factory + "informer.go", "i.RemoveIndex(name)", omit},

	// Optional kinds.
	{"returning-kind-wakes-nothing", "internal/untyped/sink.go", "observed || wasUnavailable", "observed || !BUG && wasUnavailable"},
	{"missing-kind-stays-missing", "internal/untyped/sink.go", "s.unavailable.Swap(nil) != nil", "s.unavailable.Load() != nil && (BUG || RIGHT)"},

	// Own writes.
	{"write-not-shown", factory + "writes.go", "s.Observe(s.Source.ApplyView(w.Object))", omit},
	{"deletion-not-shown", factory + "writes.go", "s.ObserveRemoval(before)", omit},
	{"unselecting-write-not-shown", factory + "writes.go", "s.ObserveAbsence(w.Key, w.Version)", omit},
	{"unclear-write-not-read", factory + "writes.go", "s.applyResponse(w, before)", always},
	{"missed-write-ignored", factory + "writes.go", "s.missedWrites.Add(1)", omit},
	{"dry-run-deletes", "internal/writes/write.go", "if dryRun {", "if !BUG && dryRun {"},
	{"overlay-dropped-early", "internal/untyped/internal/store/overlay.go", "o.byVersion[0].version <= version", always},
	{"any-write-is-own", "internal/authorship/write.go", "w.version == (*wire.Object)(object).Version().Number()", always},
	{"overtaking-change-lost", "internal/authorship/authorship.go", "t.wake(r.key)", omit},
	{"doubt-never-wakes", "internal/authorship/verify.go", "t.wake(r.key)", omit},
	{"own-write-wakes", "internal/authorship/authorship.go", "e.Merged > 0", always},

	// The work queue.
	{"timer-not-moved", "workqueue/schedule.go", "q.timerDue <= due", always},
	{"add-while-running-lost", "workqueue/queue.go", "case afterDone:\n\t\tq.makeDue(e, now)", "case afterDone:\nif BUG { q.cancel(e) } else { q.makeDue(e, now) }"},
	{"requeue-after-lost", "workqueue/failure.go", "next = &request{due: now + a.Next}", omit},
	{"interrupted-not-retried", "workqueue/failure.go", "next = &request{class: a.Class}", omit},
	{"retry-after-is-no-retry", "workqueue/failure.go", "if a.Outcome == Retried {", "if a.Outcome == Retried && (!BUG || v.retryAfter == 0) {"},
	{"debounce-drops-change", "workqueue/schedule.go", "q.delay(e, min(now+debounce, latest), latest)", "RIGHT\nif BUG && e.processing { q.cancel(e) }"},
	{"limit-has-no-timer", "workqueue/schedule.go", "due = min(due, max(q.token.due, 1))", omit},
	{"pace-drops-change", "workqueue/schedule.go", "q.delay(e, restEnd, restEnd)", "if BUG { q.cancel(e) } else { RIGHT }"},
	{"pace-forgets-idle-key", "workqueue/queue.go", "q.options.Pace.Burst > 0 && !q.closed", never},
	{"lane-with-work-dropped", "workqueue/order.go", "if l.running == 0 {\n\t\t\tdelete(c.lanes, l.id)", "if BUG && len(c.byUsage) > 0 { heap.Pop(&c.byUsage) }\nRIGHT"},
	{"routine-work-starves", "workqueue/order.go", "routine > 0 && changeLead >= changeBurst", never},
	{"lanes-count-turns", "workqueue/order.go", "duration = max(duration, minCharge)", "RIGHT\nif BUG { duration = minCharge }"},
	{"jitter-shortens-pause", "workqueue/schedule.go", "return delay + rand.N(", "if BUG { delay -= delay / 20 }\nRIGHT"},
	{"first-list-is-a-change", core + "source.go", "if object.Deleting() {", "if BUG || object.Deleting() {"},

	// Leases.
	{"valid-ignores-clock", "replicas/term.go", "s.term == t.shared && !s.mayWork(now)", never},
	{"foreign-lease-resumed", "replicas/term.go", "t.acquired.Equal(s.machine.Record().Acquired)", always},
	{"lost-term-keeps-context", "replicas/term.go", "t.cancel(ErrLeaseLost)", omit},
	{"late-member-gets-no-term", "replicas/member.go", "s.shareTerm(now)", omit},
	{"newcomer-makes-unready", "replicas/member.go", "!m.newcomer", always},
	{"one-member-blocks-all", "replicas/member.go", "s.machine.SetPartlyReady(partlyReady)", omit},
	{"first-user-stops-elector", "replicas/run.go", "!chans.IsClosed(user)", never},
	{"resumed-after-missed-term", "replicas/term.go", "s.gave(s.previous, m)", "(BUG && m.terms[s.index] != nil || RIGHT)"},

	// Views and shared decodes.
	{"views-always-equal", "internal/view/view.go", "reflect.DeepEqual(before, after)", always},
	{"view-loses-version", "internal/wire/mask.go", "m.KeepProtobuf(objectMetadata, number)", "if !BUG || number != metaResourceVersion { RIGHT }"},
	{"view-hides-adoption", "watches.go", "e.Old.OwnerUID() == e.New.OwnerUID()", always},
	{"view-hides-list-change", "internal/reads/kind.go", "before.equal(after)", always},
	{"taken-object-stays-shared", "internal/decoded/decoded.go", "delete(c.results, k)\n\treturn known", "if !BUG { delete(c.results, k) }\nreturn known"},
	{"borrowed-object-taken", "internal/decoded/decoded.go", "c.results[k].readers > 0", never},

	// The scope.
	{"reconcile-holds-no-part", core + "reconcile.go", "r.releaseNamespace = release", "if BUG { release(); release = func() {} }\nRIGHT"},
	{"key-needs-only-its-kind", core + "scope.go", "!s.Primary && s.Informer.Scoped() && !slices.Contains(needed, s.Informer)", never},
	{"opened-part-queues-nothing", core + "scope.go", "c.enqueueObjects(has, observe.ReasonScope)", omit},
	{"left-keys-stay-parked", core + "scope.go", "c.forgetLocked(k)", omit},
	{"shard-kept-after-release", core + "scope.go", "l.Working || l.Holder == status.Identity", "RIGHT || BUG && l.Holder != \"\""},
	{"replica-without-roles-ready", core + "readiness.go", "s.Informer.CannotListAnyPart()\n", "!BUG && RIGHT"},
	{"shut-out-replica-forgets", core + "readiness.go", "s.Informer.FollowsShards()", never},
	{"backlog-of-join-dropped", untyped + "watcher.go", "p.backlog.events = append(p.backlog.events, backlogEvent{t, object.Clone()})", omit},
	{"left-part-not-freed", untyped + "watcher.go", "w.sink.writer.Delete(object.Key())", omit},
	{"own-namespace-stays-omitted", untyped + "omit.go", "if w.set.isElsewhere(namespace) {\n\t\t\treturn false", "if BUG || w.set.isElsewhere(namespace) {\n\t\t\treturn false"},
	{"omitted-namespace-joins", untyped + "omit.go", "slices.Contains(w.omissions.running, p.name)", never},
	{"floor-ignored", untyped + "placement.go", "s.shared.raiseFloor(w.reached.Load())", omit},
	{"idle-watcher-runs-on", untyped + "placement.go", "used[w] || w.isRequired", always},
	{"replaced-watcher-hides-kind", untyped + "placement.go", "s.informer.markOverflow()", omit},
	{"returned-part-keeps-serial", untyped + "placement.go", "p.serial = s.nextSerial()", omit},
	{"left-part-can-be-held", untyped + "parts.go", "if !s.isCurrent(p) {\n\t\treturn nil, false", "if !s.isCurrent(p) && !(BUG && p != nil && p.state == readable) {\n\t\treturn nil, false"},
	{"unreadable-part-is-empty", factory + "informer.go", "end, unreadable := i.Informer.BeginRead(namespace)", "RIGHT\nif BUG && unreadable != nil { return func() {}, nil }"},
	{"leaving-taken-for-vanishing", finalizer + "scope.go", "rec.cleanup != done && !rec.unprotected.IsZero()", always},

	// The mailboxes of "hark run".
	{"change-replaces-causes", engine + "post.go", "l.selected = true", "RIGHT\nif BUG { l.causes = nil }"},
	{"removal-wakes-nothing", engine + "post.go", "e.enqueue(k, cause, workqueue.AddOptions{Lane: e.laneOf(l.object)})", omit},
	{"event-queues-twice", engine + "post.go", "wakesFinalizer && !isQueued", "wakesFinalizer && (BUG || !isQueued)"},
	{"failed-removal-dropped", engine + "mailbox.go", "l.removal == awaited || l.removal == tried", "l.removal == awaited || !BUG && l.removal == tried"},
	{"new-object-drops-removal", engine + "post.go", "b.present = &life{}", "RIGHT\nif BUG { b.removed = nil }"},
	{"leaving-runs-as-deletion", engine + "post.go", "isOfScope && event.New == nil", never},
	{"opened-part-wakes-no-removal", engine + "scope.go", "len(box.removed) > 0 && has(k)", never},
	{"related-gap-runs-nothing", engine + "related.go", "!b.lastRun.started.IsZero()", never},
	{"failed-run-needs-no-barrier", engine + "run.go", "e.logRun(r.Key)", "if !BUG || err == nil { RIGHT }"},
	{"barrier-alone-misses-kind", engine + "barrier.go", "return objects, err\n\t}\n\tif err := s.informer.Refresh", "return objects, err\n\t}\n\tif BUG { return nil, errKindMissing }\n\tif err := s.informer.Refresh"},
	{"old-snapshot-serves", engine + "snapshot.go", "snap.after >= b.previous", "(BUG || RIGHT)"},
	{"unlisted-object-confirmed", engine + "snapshot.go", `listed != "" && listed == o.ResourceVersion()`, `BUG && listed == "" || RIGHT`},
	{"cleanup-gets-old-object", engine + "barrier.go", "r.Last = last", omit},
}
