package main

import "path"

// bug is one edit of a file.
type bug struct {
	name string
	file string // from the repository's root
	// right is a text that the file has exactly once.
	right string
	// wrong is the text that replaces right. In wrong, the word BUG stands for a
	// condition that is true while this bug is switched on, and the word RIGHT
	// stands for the text of right. While BUG is false, the code must behave as
	// before, because all bugs are compiled in at once.
	wrong string
}

// area returns the name of the bug's package.
func (b bug) area() string { return path.Base(path.Dir(b.file)) }

// These are the usual values of bug.wrong.
const (
	omit   = "if !BUG { RIGHT }" // of statements
	always = "(BUG || RIGHT)"    // of a condition
	never  = "(!BUG && RIGHT)"   // of a condition
)

// These are directories that many bugs are in.
const (
	core      = "internal/controller/"
	finalizer = "internal/controller/finalizer/"
	reads     = "internal/reads/"
	factory   = "internal/factory/"
	informer  = "internal/informer/"
	engine    = "cmd/hark/internal/engine/"
)

var bugs = []bug{
	// The core.
	{"deletion-ignored", core + "events.go", "e.Cause == watch.CauseInitial", "RIGHT || BUG && s.Primary && e.New == nil"},
	{"change-in-backoff-dropped", core + "events.go", "e.Cause != watch.CauseResync", never},
	{"handler-left-behind", core + "controller.go", "c.sourceSet.closeHandlers()", omit},
	{"any-owner-wakes-only-first", "internal/manager/watch.go", "keys = c.appendOwner(keys, raw, owner)", "RIGHT\nif BUG { break }"},

	// Apply and UpdateStatus.
	{"apply-adopts", "internal/apply/owner.go", "!w.owner.Adopts", never},
	{"apply-trusts-the-cache", "internal/apply/client.go", "\t}))", "if BUG { delete(metadata, \"resourceVersion\") }\n}))"},
	{"removed-field-stays", "internal/apply/match.go", "len(given) != len(elementsOf(n.own))", never},
	{"apply-always-sends", "internal/manager/write.go", "watched.lastWrites.NeedsNoWrite(config, owner, known, child)", never},
	{"rotated-password-overwritten", "internal/apply/seen.go", "change.touches(w.config.fields)", never},
	{"unfound-child-overwritten", "internal/apply/seen.go", "read.Child == nil && w.child == nil", "RIGHT || BUG && read.Child == nil"},
	{"unlisted-child-overwritten", "internal/manager/seen.go", "wouldList(watched, lists, config, cached)", never},
	{"unlabeled-child-stays-hidden", "internal/apply/seen.go", "len(restored) == 0", always},
	{"apply-is-repeated", "internal/manager/write.go", "watched.lastWrites.Add(config, c.reconcile.Key.Key, applied)", omit},
	{"last-write-hides-drift", "internal/apply/lastwrite.go", "last.content == l.contentOf(config, child)", always},
	{"adopts-without-labels", "internal/apply/adopt.go", "len(differing) > 0", never},
	{"adopts-for-deleted-owner", "internal/apply/adopt.go", "present == nil || present.Deleting()", "!BUG && (RIGHT)"},
	{"adopts-and-applies-after-list", "internal/apply/write.go", "w.seen.IsOnlyListed", never},
	{"prune-trusts-cached-owner", "internal/apply/prune.go", "present != nil && p.wantsTheSame(present)", always},
	{"prune-ignores-keep", "internal/manager/prune_keep.go", "k[watch.Key{Name: key.Name}]", never},
	{"prune-ignores-selector", "internal/manager/prune.go", "	found, listErr := c.listForPruning(ctx, &q)", "if BUG { q.terms.Selectors = nil }\nRIGHT"},
	{"prune-after-refused-read", "internal/manager/prune.go", "failure != nil", never},
	{"missing-kind-stops-prune", "internal/manager/refusal.go", "!slices.ContainsFunc(k.informers, hasObjects)", never},
	{"unserved-kind-reads-as-empty", "internal/manager/refusal.go", "i.Informer.Store().Len() > 0", never},
	{"prune-overrules-read", "internal/apply/prune.go", "p.IsRead(child)", never},
	{"plain-name-keeps-silently", "internal/manager/prune_keep.go", "len(keys) == 1", always},
	{"slash-keeps-nothing", "internal/manager/prune_keep.go", "; hasSlash {", "; hasSlash && (!BUG || namespace != \"\") {"},
	{"revoked-namespace-holds-all", "internal/manager/prune_list.go", "lister.reader.Read.AcceptsRevoked = true", omit},
	{"unlisted-namespace-protects-all", "internal/manager/prune_list.go", "found, _ = lister.listEncoded(ctx, q, nil)", omit},
	{"partial-list-is-enough", "internal/manager/prune_list.go", "found, err := lister.listEncoded(ctx, q, nil)", "if BUG { lister.reader = cached.Unchecked }\nRIGHT"},
	{"own-list-stops-next-prune", "internal/manager/prune_list.go", "lister.refusals = new(factory.Refusals)", omit},
	{"adopt-ignores-names", "internal/apply/adopt.go", "len(names) == 0 {", "BUG || RIGHT"},
	{"copy-is-a-child", "internal/apply/detached.go", "self != LabelValue(kind, child.Key())", never},
	{"detached-child-wakes-nobody", "internal/manager/watch.go", "w.Detached {", "!BUG && RIGHT"},
	{"refused-owner-sleeps", "internal/manager/watch.go", "watched.appliedNames != nil", never},
	{"refused-apply-forgotten", "internal/manager/write.go", "c.requeue(c.reconcile.Key, refusedApplyInterval)", omit},
	{"field-manager-ignored", "internal/manager/cache.go", "cmp.Or(o.FieldManager, o.Name)", "map[bool]string{false: RIGHT, true: o.Name}[BUG]"},
	{"status-without-preconditions", "internal/apply/status.go", "body, err := json.Marshal(object.Object)", "if BUG { object.SetUID(\"\"); object.SetResourceVersion(\"\") }\nRIGHT"},
	{"status-always-written", "internal/manager/write.go", "watched.lastWrites.HasStatus(status, stored)", never},

	// Terms.
	{"every-replica-is-elected", "internal/manager/controller.go", "!o.EveryReplica", always},
	{"term-without-catch-up", core + "lead.go", "if t.lease != nil {\n\t\tselect {", "if !BUG && t.lease != nil {\nselect {"},
	{"late-watch-trusted", informer + "reflector/proof.go", "version == m.resume", always},
	{"proof-ends-at-first-event", informer + "reflector/proof.go", "!m.resume.Older(m.proof.target)", always},
	{"former-leader-goes-on", "internal/election/term.go", "s.mustEndAfter(t)", never},
	{"unready-leader-goes-on", "internal/election/balance.go", "giveAll && e.hasWorked", never},
	{"hand-over-does-not-wait", core + "lead.go", "\t\tc.closeTerm(t)", "if !BUG || t.lease == nil { RIGHT }"},
	{"stuck-releases-lease", core + "term.go", "r.allowRelease = t.lease.LetExpire()", omit},
	{"lost-lease-cancels-nothing", core + "reconcile.go", "cancel(t.whyEnded())", omit},

	// Slow lists.
	{"overdue-standby-takes-leases", core + "catchup.go", "!c.scheduler.holdsLease()", never},
	{"slow-secondary-never-fits", core + "catchup.go", "cappedTotal := min(time.Since(start), limit)", "RIGHT\nif BUG { cappedTotal = 0 }"},

	// Many informers on one client.
	{"check-after-each-outage", informer + "reflector/check.go", "!m.settings.likeClientGo", always},
	{"checks-fill-the-limiter", "internal/dropin/source.go", "ctx = sendBy{Context: ctx, deadline: time.Now().Add(maxTokenWait)}", omit},
	{"relists-come-together", informer + "reflector/backoff.go", "m.canStream()", always},
	{"starting-server-takes-tokens", "internal/dropin/opening.go", "w.followsOutage", never},
	{"free-retries-back-off", "internal/dropin/source.go", "failure.IsRetryFree = errors.Is(err, errNoAnswer)", omit},
	{"outage-delays-retries", informer + "reflector/backoff.go", "retries = m.requestedRetries", omit},
	{"long-outage-unchecked", informer + "reflector/check.go", "m.checkFailure = errUnchecked", omit},
	{"cut-off-never-reset", "internal/dropin/source.go", "s.wasCutOff = false", omit},
	{"standby-lists-again", core + "readiness.go", "!r.scheduler.hasVacantLease()", never},
	{"each-namespace-discovers", informer + "listwatch/source.go", "narrowed.discoveries = s.discoveries", omit},
	{"priority-overruled", "internal/workqueue/schedule.go", "r.priority == nil", always},

	// Requeues of all keys.
	{"missed-changes-ignored", core + "requeueall.go", "\t\tm.requeueAll()\n", omit + "\n"},
	{"failed-mapping-not-retried", core + "mappingretry.go", "if hasFailed {\n\t\tm.failedMappings", "if !BUG && hasFailed {\nm.failedMappings"},
	{"assumed-write-replaced", informer + "relist.go", "w.notifyInOrder(w.changesOf(deletions, listed), skipped)", "if BUG { skipped = nil }\nRIGHT"},

	// The finalizer.
	{"patch-without-version", finalizer + "requests.go", `body, err := json.Marshal(`, "if BUG { delete(metadata, \"resourceVersion\") }\nRIGHT"},
	{"requeue-completes-cleanup", finalizer + "cleanup.go", "result.RequeueAfter <= 0", always},
	{"cancelled-cleanup-completes", finalizer + "cleanup.go", "ctx.Err() != nil", never},
	{"released-is-cleaned-up", finalizer + "names.go", "o.Deleting() && f.IsOn(o)", "o.Deleting() && (BUG || f.IsOn(o))"},
	{"needed-ignored", finalizer + "names.go", "f.options.Needed == nil", always},
	{"filter-hides-need", finalizer + "names.go", "return isNeeded || err != nil", "if BUG && f.options.Needed != nil { return false }\nRIGHT"},
	{"leaver-taken-for-vanished", finalizer + "vanished.go", "s.selection.SelectsByContent()", never},
	{"vanished-without-warning", finalizer + "records.go", "f.options.OnNoCleanup(k)", omit},

	// Answers without evidence, and work that ignores a refusal.
	{"gap-not-reported", core + "cached/list.go", "r.reportsGaps", never},
	{"move-reads-as-absent", core + "cached/moves.go", "to.ExpectMove(e.Key.Clone(), version.Number())", omit},
	{"skipped-reads-as-absent", informer + "read_stale.go", "w.hasSkipped.Load()", never},
	{"patch-overtakes", informer + "writes_order.go", "!w.isWorthAwaiting()", always},
	{"spent-budget-ignored", factory + "order.go", "isLate := s.Informer.AwaitWatch(w.Context(), w.Key.Namespace, deadline, needed)", "if BUG && deadline.Before(waitDeadline(w)) { ctx, cancel := context.WithDeadline(w.Context(), deadline); defer cancel(); s.Informer.AwaitWatch(ctx, w.Key.Namespace, waitDeadline(w), needed); return }\nRIGHT"},
	{"overlapping-waits-add-up", factory + "order.go", "b.waiting--\n\tif b.waiting == 0", "RIGHT || BUG"},
	{"swallowed-refusal-completes", "internal/manager/callbacks.go", "err = cache.checkIgnoredRefusal(r.Item)", omit},
	{"no-default-resync", "controller.go", "max(0, cmp.Or(o.Resync, defaultResync))", "func() time.Duration { if BUG { return o.Resync }; return RIGHT }()"},

	// Tracked reads.
	{"missing-object-not-tracked", core + "cached/cached.go", "record := k.Reads.RecordGet(r.Run, key)", "if _, err := Newest(ctx, k.Informers, r.readOf(key)); BUG && err != nil { return nil, err }\nRIGHT"},
	{"list-left-unnoticed", reads + "kind.go", "newLists := k.listsWith(after)", "if BUG { oldLists = nil }\nRIGHT"},
	{"running-reader-not-woken", reads + "kind.go", "keys = append(keys, resourcekey.Key{Resource: t.resource, Key: d.reader.key})", "if !BUG || d.reader.seen == nil { RIGHT }"},
	{"failure-forgets-success", reads + "tracker.go", "t.closeRun(r, r.fromSuccess)", "if BUG { r.fromSuccess = 0 }\nRIGHT"},
	{"failed-reads-pile-up", reads + "tracker.go", "!r.seen[d.id].renewed", never},
	{"reads-outlive-key", "internal/manager/tracking.go", "isLast(ended)", never},

	// Objects on demand.
	{"outdated-content-kept", reads + "demand.go", "stored.Version() == c.asked", always},
	{"failed-fetch-is-absence", reads + "fetch.go", "r.err != nil {\n\t\treturn", "!BUG && RIGHT"},

	// Shared informers.
	{"first-user-stops-informer", factory + "shared.go", "s.users > 0", never},

	// Optional kinds.
	{"returning-kind-wakes-nothing", informer + "relist.go", "hasForgotten || wasUnavailable", "hasForgotten || !BUG && wasUnavailable"},

	// Own writes.
	{"write-not-shown", factory + "writes.go", "s.Informer.Assume(object)", omit},
	{"deletion-not-shown", factory + "writes.go", "s.Informer.AssumeRemoval(w.Key, w.UID, w.Version)", omit},
	{"overlay-dropped-early", informer + "store/undelivered.go", "o.byVersion[0].version <= version", always},
	{"overtaking-change-lost", "internal/controller/authorship/authorship.go", "t.decided(r.key, cause, author)", omit},
	{"own-write-wakes", "internal/controller/authorship/authorship.go", "cause.Merged > 0", always},
	{"pending-write-not-added", factory + "writes.go", "if !isHandled {", "if !BUG && !isHandled {"},
	{"known-version-not-awaited", factory + "writes.go", "s.addPending(w, pending, unlessFailing)", omit},
	{"small-list-not-retried", factory + "confirm.go", "failures++", "if BUG {\nc.awaitTurn(ctx, id.key.Namespace)\n}\nfailures++"},
	{"retry-after-ignored", factory + "confirm.go", "refusal.RetryAfter > 0", never},
	{"pending-write-stops-all-gets", informer + "writes_wait.go", "p.Key.Name == r.Key.Name", always},
	{"repetition-not-recognized", core + "keystate/running.go", "run.wasRefused = true", omit},
	{"wait-limit-restarts", core + "keystate/running.go", "r.refusedSince.IsZero()", always},
	{"missed-write-not-logged", core + "waits.go", "s.options.OnProblem(WriteMissed, fmt.Errorf(format, r.Key, missing[0].Key))", omit},
	{"server-not-asked", informer + "writes_pending.go", "close(p.asked)", omit},
	{"own-object-waits-for-ever", core + "reconcile.go", "r.readObject(ctx)", "if BUG { r.readObject(context.Background()) } else { RIGHT }"},
	{"list-waits-for-other-keys", informer + "writes_wait.go", "r.Reader == nil", always},
	{"list-ignores-its-own-write", informer + "writes_wait.go", "r.Reader == p.Writer", never},
	{"child-event-keeps-backoff", core + "enqueue.go", "o.Author = workqueue.SelfOnChild", omit},
	{"other-form-not-awaited", core + "reconcile.go", "r.applyExpected()", omit},

	// Waits, stale caches and restores.
	{"waiting-counts-as-try", core + "waits.go", "err = waitingError{err}", omit},
	{"end-of-wait-lost", core + "waits.go", "s.endWait(done)", omit},
	{"stale-ignored", "internal/informer/reflector/stale.go", "l.reflector.setStale(true)", omit},
	{"allow-stale-ignored", factory + "shared.go", "AllowStale: id.options.AllowStale,", "AllowStale: !BUG && id.options.AllowStale,"},
	{"restore-not-reported", informer + "relist.go", "restores.Report()", omit},
	{"tombstone-outlives-restore", informer + "store/list.go", "isListed || t.version > version", "!BUG && (RIGHT)"},

	// The work queue.
	{"requeue-after-has-jitter", "internal/workqueue/verdict.go", "a.Next = limitDelay(a.Result.RequeueAfter)", "RIGHT\nif BUG { a.Next = q.addJitter(a.Next) }"},
	{"pace-counts-other-writers", "internal/workqueue/queue.go", "q.mergeRequest(e, q.prepareRequest(e, &o), now)", "if BUG && o.Class == Change && o.After == 0 && !o.RateLimited && e.failure == nil && !e.processing && !e.isWaiting { q.requestOwnChange(e, Self, now); return }\nRIGHT"},
	{"parked-key-drops-own-patch", "internal/workqueue/own.go", "case author == Self:", "case author == Self, BUG && e.isParked():"},
	{"batch-ignored", core + "enqueue.go", "keys <= maxUnbatchedKeys", always},
	{"timer-not-moved", "internal/workqueue/timer.go", "q.timerDue <= due", always},
	{"add-while-running-lost", "internal/workqueue/queue.go", "case afterDone:\n\t\tq.makeDue(e, now)", "case afterDone:\nif BUG { q.cancelDelivery(e) } else { q.makeDue(e, now) }"},
	{"edit-while-running-lost", "internal/workqueue/queue.go", "if o.Author != Other {", "if BUG && e.processing && o.Author == Other && o.After == 0 && !o.RateLimited { return }\nRIGHT"},
	{"joined-error-parks", "internal/workqueue/verdict.go", "case isPermanent(err):", "case isPermanent(err), BUG && errors.Is(err, errPermanent):"},
	{"limit-has-no-timer", "internal/workqueue/timer.go", "due = min(due, max(q.token.due, 1))", omit},
	{"pace-forgets-idle-key", "internal/workqueue/entry.go", "q.options.Pace.Burst > 0 && !q.closed", never},
	{"routine-work-starves", "internal/workqueue/order.go", "routine > 0 && changeLead >= changeBurst", never},

	// Leases.
	{"valid-ignores-clock", "internal/election/term.go", "s.term == t.shared && !s.mayWork(now)", never},
	{"lease-taken-amid-timeouts", "internal/election/shard.go", "s.machine.HandleTimeout(now)", omit},
	{"renewal-counts-from-arrival", "internal/election/lease/response.go", "m.holdsFrom = later(m.holdsFrom, m.currentAt)", "RIGHT\nif BUG { m.holdsFrom = now }"},
	{"late-member-gets-no-term", "internal/election/member.go", "s.shareTerm(now)", omit},

	// Views and shared decodes.
	{"views-always-equal", "internal/encoding/view/view.go", "reflect.DeepEqual(before, after)", always},
	{"taken-object-stays-shared", "internal/encoding/decoded/values.go", "s.value = weak.Pointer[byte]{}", omit},

	// The scope.
	{"reconcile-pins-no-part", core + "reconcile.go", "r.unpin = unpin", "if BUG { unpin(); unpin = func() {} }\nRIGHT"},
	{"opened-part-queues-nothing", core + "scope.go", "f.mapper.enqueueListed(listed, telemetry.ReasonScope)", omit},
	{"reference-to-part-forgotten", core + "events.go", "m.noteReferences(s, e, keys)", omit},
	{"shard-kept-after-release", core + "shards.go", "l.Working || l.Holder == status.Identity", "RIGHT || BUG && l.Holder != \"\""},
	{"backlog-of-join-dropped", informer + "sink.go", "w.joins[namespace].keep(t, object)", omit},
	{"floor-ignored", informer + "scope_step.go", "shared.setFloor(w.name, w.reached)", omit},
	{"dropped-write-forgotten", informer + "scope_watcher.go", "w.setFloor(p.Key.Namespace, math.MaxUint64)", omit},
	{"failing-watch-trusted", informer + "read_catchup.go", "chans.IsClosed(caughtUp)", always},
	{"idle-watcher-runs-on", informer + "watcher.go", "w.cancel != nil", never},
	{"unreadable-part-is-empty", informer + "read.go", "return nil, err\n\t}\n\ts.eachWatcherOfLocked", "if BUG { return func() {}, nil }\nRIGHT"},

	// Own writes behind the interfaces of client-go.
	{"skipped-state-not-replayed", informer + "writes_replay.go", "ranked = appendHistory(ranked, change, byKey[change.Key])", "if BUG { delete(byKey, change.Key) }\nRIGHT"},
	{"withdrawal-not-replayed", informer + "writes_replay.go", "ranked = appendHistory(ranked, unchanged, states)", omit},
	{"read-overtakes-write", "internal/dropin/read.go", "return i.ownWrites.await(ctx, k)", "if BUG { return nil }\nRIGHT"},
	{"deselected-write-not-shown", "internal/dropin/writes.go", "i.core.AssumeAbsence(w.Key, w.Version)", omit},

	// What readers and handlers see of a gap in the watch.
	{"replaced-object-deleted-twice", informer + "writes_replay.go", "known = nil", omit},
	{"resync-repeated", "internal/dropin/resync.go", "r.handler.Resync()", "RIGHT\nif BUG { RIGHT; RIGHT }"},
	{"current-state-before-skipped", informer + "writes_replay.go", "moveTo(whole.New, rankCurrent)", "if BUG { moveTo(whole.New, rankKnown) } else { RIGHT }"},
	{"replay-ordered-by-key", informer + "writes_replay.go", "return cmp.Compare(a.rank, b.rank)", "if BUG { return 0 }; RIGHT"},
	{"relist-stored-one-by-one", informer + "relist.go", "w.deferred.put(listed)", "if BUG { w.storeAndNotify(w.writer.PrepareOverwrite(plan.New)) } else { RIGHT }"},
	{"event-confirms-later-writes", informer + "store/undelivered.go", "o.takeUpTo(k, version)", "if BUG { version = ^uint64(0) }\nRIGHT"},
	{"event-replaces-written-pointer", informer + "store/overlay.go", "a.object.IsCompact()", never},
	{"relist-deletes-nothing", informer + "relist.go", "!keepUnlisted", never},

	// Where the drop-ins must behave like client-go.
	{"writes-shown-by-default", "internal/dropin/writes.go", "hub.Audience != writes.ForDropIns", never},
	{"relist-omits-unchanged", informer + "relist.go", "plan.Outcome == store.Known", never},
	{"relist-spares-no-handler", "internal/dropin/resync.go", "r.isSpared.Store(!isDue)", omit},
	{"resyncs-checked-during-list", "internal/dropin/sink.go", "s.informer.resyncTimer.Stop()", omit},
	{"new-uid-splits-update", informer + "handler.go", "change.IgnoresUIDs = true", omit},
	{"failed-watch-resumed", informer + "reflector/failure.go", "m.wouldClientGoList(err, now)", never},
	{"cut-watch-causes-list", "internal/dropin/stream.go", "endsQuietly(err) && !w.isListing()", never},
	{"unknown-event-skipped", "internal/dropin/response_lent.go", "!isChange(event.Type)", never},
	{"index-panic-swallowed", informer + "store/index.go", "x.passesPanics", never},
	{"list-keeps-order", "internal/dropin/read.go", "found[a], found[b] = found[b], found[a]", omit},
	{"later-pages-lost", "internal/dropin/pages.go", `query.Del("limit")`, omit},
	{"reflector-lacks-version", "internal/dropin/source.go", "updateVersion(s.runCtx, s.dummyReflector)", omit},
	{"informer-name-ignored", "internal/dropin/adapter/factory.go", "informer.SetMetrics(identify(factory, lw.Resource, example), nil)", omit},
	{"wrap-ignores-selectors", "clientgo/harkinformers/factory.go", "lw := adapter.Source(c, k.resource, clientOf, f.tweakListOptions)", "RIGHT\nif BUG { lw = adapter.Source(c, k.resource, clientOf, nil) }"},
	{"wrap-drops-warning-handler", "internal/dropin/adapter/lending.go", `*Field[rest.WarningHandlerWithContext](rebuilt, "warningHandler") = settings.warnings`, omit},
	{"other-shards-cached", "internal/dropin/shard.go", "!matches", never},
	{"other-shard-keeps-object", "internal/dropin/stream.go", "_ := s.isInOtherShard(received); isForeign", "RIGHT && !BUG"},
	{"managed-fields-kept", "internal/dropin/decode.go", "metadata.SetManagedFields(nil)", omit},
	{"stripped-response-cached", "internal/dropin/writes.go", "w.LacksManagedFields", never},
	{"decoded-value-compared", "internal/encoding/wire/object.go", "!isSamePointer(o.view, other.view)", "RIGHT && !(BUG && reflect.DeepEqual(o.view, other.view))"},

	// The mailboxes of "hark run".
	{"change-replaces-causes", engine + "post.go", "inst.selected = true", "RIGHT\nif BUG { inst.causes = nil }"},
	{"removal-wakes-nothing", engine + "post.go", "e.enqueue(k, cause, workqueue.AddOptions{Lane: e.laneOf(inst.object)})", omit},
	{"failed-removal-dropped", engine + "mailbox.go", "inst.removal == removalAwaited || inst.removal == removalTried", "inst.removal == removalAwaited || !BUG && inst.removal == removalTried"},
	{"leaving-runs-as-deletion", engine + "post.go", "d.isScopeChange() && event.New == nil", never},
	{"failed-run-needs-no-barrier", engine + "run.go", "e.logRun(r.Key)", "if !BUG || err == nil { RIGHT }"},
	{"old-snapshot-serves", engine + "snapshot/snapshot.go", "snap.after >= b.Previous", "(BUG || RIGHT)"},
	{"old-checkpoint-serves", engine + "snapshot/checkpoint.go", "c.after >= b.Previous", "(BUG || RIGHT)"},
	{"unreached-checkpoint-serves", engine + "snapshot/checkpoint.go", "cached >= c.version", "(BUG || RIGHT)"},
	{"proof-overlooks-change", engine + "snapshot/proof.go", "last = e.Object.Version().Number()", omit},
}

// oracleRules maps the name of a bug to the rule that must catch it. The rules
// are those of the oracle, the checker in harkctrl's random test. Each rule has
// a bug, and is run without the other rules, to show that it works by itself.
var oracleRules = map[string]string{
	"replaced-object-deleted-twice":  "each deletion comes once",
	"resync-repeated":                "an update is a change, a requested resync or a relist",
	"current-state-before-skipped":   "the events of a key follow its history",
	"replay-ordered-by-key":          "no ended state comes after its successor",
	"relist-stored-one-by-one":       "a list shows a state that the server had",
	"event-confirms-later-writes":    "no read goes back",
	"deselected-write-not-shown":     "reads show own writes",
	"skipped-state-not-replayed":     "handlers learn what reads have shown",
	"withdrawal-not-replayed":        "handlers learn what reads have shown",
	"event-replaces-written-pointer": "one version has one pointer",
	"relist-deletes-nothing":         "reads and handlers catch up",
	"writes-shown-by-default":        "a list shows a state that the server had",
}

// unlikeStock has the bugs that the random histories of package scripted must
// catch, which compare harkctrl's cache with that of controller-runtime.
var unlikeStock = []string{
	"relist-omits-unchanged",
	"relist-spares-no-handler",
	"resyncs-checked-during-list",
	"new-uid-splits-update",
	"failed-watch-resumed",
	"cut-watch-causes-list",
	"unknown-event-skipped",
	"list-keeps-order",
	"reflector-lacks-version",
	"decoded-value-compared",
}

// worseThanPeer has the bugs that the generated programs must catch, which compare
// Hark with controller-runtime.
var worseThanPeer = []string{
	"edit-while-running-lost",
	"joined-error-parks",
	"status-always-written",
}

// ofPruning has the bugs that the simulation of Prune must catch. The other simulations have
// no detached children beside an optional kind or a revoked namespace, and need minutes to miss them.
var ofPruning = []string{
	"prune-after-refused-read",
	"missing-kind-stops-prune",
	"unserved-kind-reads-as-empty",
	"prune-overrules-read",
	"plain-name-keeps-silently",
	"slash-keeps-nothing",
	"revoked-namespace-holds-all",
	"unlisted-namespace-protects-all",
	"partial-list-is-enough",
	"own-list-stops-next-prune",
}

// outageCells maps the name of a bug to the cell of TestOutages that must catch it.
// The cell must be one of those that are played without -all.
var outageCells = map[string]string{
	"checks-fill-the-limiter":      "60-kinds,qps-5/late-watches/clientgo",
	"relists-come-together":        "100-namespaces/restart-12s,old/clientgo",
	"starting-server-takes-tokens": "60-kinds,qps-5/restart-5s,429/clientgo",
	"long-outage-unchecked":        "standby/restore,refused/clientgo",
	"standby-lists-again":          "standby/refused-1s/hark.Manager",
	"each-namespace-discovers":     "missing/cut/hark.Manager",
}

// beyondSimulation maps the name of a bug that suites/virtual/simulation cannot notice to
// the package whose tests do notice it. The simulation is skipped for these bugs
// to save time, and they count as missed by it.
var beyondSimulation = map[string]string{
	"informer-name-ignored":      "clientgo",
	"wrap-ignores-selectors":     "clientgo/harkinformers",
	"wrap-drops-warning-handler": "clientgo/harkinformers",
	"other-shards-cached":        "clientgo",
	"other-shard-keeps-object":   "clientgo",
	"managed-fields-kept":        "internal/dropin",
	"stripped-response-cached":   "internal/dropin",
	"index-panic-swallowed":      "internal/dropin",

	"check-after-each-outage": "internal/dropin",
	"free-retries-back-off":   "internal/dropin",
	"outage-delays-retries":   "internal/dropin",
	"cut-off-never-reset":     "internal/dropin",
	"priority-overruled":      "controllerruntime/harkctrl",

	"batch-ignored":               "internal/controller",
	"dropped-write-forgotten":     informer,
	"failed-reads-pile-up":        reads,
	"failure-forgets-success":     reads,
	"floor-ignored":               informer,
	"lease-taken-amid-timeouts":   "internal/election",
	"renewal-counts-from-arrival": "internal/election/lease",
	"move-reads-as-absent":        "internal/controller",
	"skipped-reads-as-absent":     "internal/controller",
	"spent-budget-ignored":        "internal/controller",
	"overlapping-waits-add-up":    "internal/controller",
	"read-overtakes-write":        "controllerruntime/harkctrl",
	"restore-not-reported":        "internal/controller",
	"other-form-not-awaited":      "internal/controller",
	"routine-work-starves":        "internal/workqueue",
	"tombstone-outlives-restore":  informer + "store",
	"valid-ignores-clock":         "internal/election",
	"cancelled-cleanup-completes": "internal/controller/finalizer",
	"reads-outlive-key":           "internal/reads",
	"taken-object-stays-shared":   "internal/encoding/decoded",
	"reference-to-part-forgotten": "internal/controller",
}
