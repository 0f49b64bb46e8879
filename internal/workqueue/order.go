package workqueue

import (
	"container/heap"
	"time"
)

// This file decides which due item is next, if Options.Fair is set. nextClass
// first chooses among the classes. Within a class the queue uses start-time
// fair queueing (Goyal, Vin and Cheng, 1996): each lane is charged for the
// worker time that it uses, and the lane that has used the least goes next.
//
// A lane is a group of items, such as those of one namespace: see Options.Lane.
// For example, with one worker, a lane A whose runs take 5 s, and a lane B whose
// runs take 2 s:
//
//	used by A   used by B   next
//	0 s         0 s         A, which came first
//	5 s         0 s         B
//	5 s         2 s         B
//	5 s         4 s         B
//	5 s         6 s         A
//
// The duration of a run is unknown at its start. So pop charges a guess, and
// settle corrects it, as the API server's Priority and Fairness does (KEP-1040).
// A lane that has used more than classQueue.virtualTime is said to have a debt.

const (
	// changeWeight is how much more worker time changes get than routine work,
	// while both wait.
	changeWeight = 3

	// changeBurst is the worker time that changes may take at once, before
	// routine work gets its share.
	changeBurst = 10 * time.Second

	// minCharge is the least that a run costs. So lanes whose runs take no time
	// still take turns.
	minCharge = 100 * time.Microsecond
)

// readyQueue holds entries that are due. Without fair it is one first-in,
// first-out list.
type readyQueue[T comparable] struct {
	fair bool

	// byAge holds all entries, the oldest first.
	byAge list[T]

	// With fair, each entry is also in a lane of its class.
	routine, changes, urgent classQueue[T]

	// changeLead balances routine work against the other two classes. It grows
	// by the worker time of changes and urgent items, and shrinks by
	// changeWeight times that of routine work. Routine work goes before changes
	// while changeLead is at least changeBurst.
	//
	// A class must not save up time while it is empty. So when the first change
	// or routine item is queued, joinLane resets a balance in favor of its
	// class to 0.
	changeLead time.Duration

	// leadResets counts those resets. A run that began before a reset does not
	// correct changeLead when it ends, because the reset already discarded
	// what was charged for it.
	leadResets uint64

	// meanDuration is the moving average of the durations of all runs. It does
	// not affect the order, and serves only the forecast for Snapshot.
	meanDuration time.Duration
}

// classQueue holds the lanes of one class.
type classQueue[T comparable] struct {
	len          int // the number of entries in all lanes
	waitingLanes int // the number of lanes that have entries

	// lanes holds each lane that is in byUsage, or has running items.
	lanes map[laneID]*lane[T]

	// byUsage holds each lane with entries. A lane that has become empty stays
	// until it would be next, because it must not escape its debt.
	byUsage laneHeap[T]

	// virtualTime is the usage that a lane without a debt is taken to have now.
	// A new or idle lane starts from there, so it earns no credit while it is
	// empty. pop raises virtualTime to the usage of the lane that it chooses,
	// and settle may raise it further. It decreases only when newLane resets
	// it, while there are no lanes.
	virtualTime time.Duration

	// spare is a lane that was dropped, or nil. newLane reuses it, because each item
	// that comes to an empty queue may need a new lane.
	spare *lane[T]

	// turns counts the calls of setUsage. It is the source of lane.turn.
	turns uint64
}

// laneID identifies a lane within its class.
type laneID struct {
	name    string // history.batch if isBatch is set, or else history.laneName
	isBatch bool   // see AddOptions.Batch

	// followUps is set for a separate lane, which holds the retries and
	// requeues that are due after an item's followUpWindow. They are routine
	// work, but in the ordinary routine lane a new object that polls would have
	// to wait for the whole first list.
	followUps bool
}

// laneID returns the lane in which the pending delivery belongs.
func (e *entry[T]) laneID() laneID {
	if e.history.batch != "" {
		return laneID{name: e.history.batch, isBatch: true}
	}

	// changed is 0 for an item that has never changed, such as one from the first
	// list. A delivery that is not wantedNow is a retry or a requeue.
	isFollowUp := e.history.changed > 0 && !e.next.wantedNow && !e.next.hasPriority
	return laneID{name: e.history.laneName, followUps: isFollowUp && e.next.class == Routine}
}

// lane holds the entries that have one class and one laneID: see priority.go.
type lane[T comparable] struct {
	id      laneID
	class   Class
	entries rankHeap[T]

	// index is the position in classQueue.byUsage, or -1 if the lane is not in
	// that heap.
	index int

	// used is the worker time that the lane has been charged, on the scale of
	// classQueue.virtualTime.
	used time.Duration

	// turn orders lanes that have used the same time: the one that has waited
	// longest is first.
	turn uint64

	// meanDuration is the moving average of its runs, or 0 before the first one
	// has ended.
	meanDuration time.Duration

	// running counts the lane's items that are between pop and settle.
	running int

	// busySince is when a run of the lane last ended, or when the lane last went
	// from no run to one, whichever is later. It is valid while running is
	// positive.
	busySince instant
}

func (r *readyQueue[T]) len() int { return r.byAge.len }

func (r *readyQueue[T]) classQueue(class Class) *classQueue[T] {
	switch class {
	case Routine:
		return &r.routine
	case Urgent:
		return &r.urgent
	}
	return &r.changes
}

// push adds an entry to its lane.
func (r *readyQueue[T]) push(e *entry[T]) {
	r.byAge.push(e)
	if r.fair {
		r.joinLane(e)
	}
}

// remove takes an entry out without charging its lane.
func (r *readyQueue[T]) remove(e *entry[T]) {
	e.link.remove()
	if r.fair {
		r.leaveLane(e)
		e.history.lane = nil
	}
}

// reposition sets the class of an entry, and moves it to the lane in which it
// now belongs. It keeps its place in byAge.
func (r *readyQueue[T]) reposition(e *entry[T], class Class) {
	if !r.fair {
		e.next.class = class
		return
	}

	r.leaveLane(e)
	e.next.class = class
	r.joinLane(e)
}

// joinLane adds an entry to its lane, which it creates if necessary.
func (r *readyQueue[T]) joinLane(e *entry[T]) {
	class := e.next.class
	c := r.classQueue(class)

	// A class does not save up time while it is empty.
	if c.len == 0 && r.hasCredit(class) {
		r.changeLead = 0
		r.leadResets++
	}

	id := e.laneID()
	l := c.lanes[id]
	if l == nil {
		l = c.newLane(id, class)
	}

	switch {
	case l.entries.Len() == 0 && l.used <= c.virtualTime:
		// An idle lane without a debt starts 1 ns ahead of the busy lanes,
		// however long it has been idle. So its item goes before theirs, but
		// the lane has saved up no time.
		c.setUsage(l, c.virtualTime-1)
	case l.index < 0:
		// The lane has left the heap during a run, and returns with its debt.
		c.setUsage(l, l.used)
	}

	if l.entries.Len() == 0 {
		c.waitingLanes++
	}
	heap.Push(&l.entries, e)
	e.history.lane = l
	c.len++
}

// hasCredit reports whether a class has had less than its share of the worker time.
func (r *readyQueue[T]) hasCredit(class Class) bool {
	switch class {
	case Change:
		return r.changeLead < 0
	case Routine:
		return r.changeLead > 0
	}
	return false
}

// leaveLane takes an entry out of its lane. It leaves history.lane set, because
// settle needs that after a pop.
func (r *readyQueue[T]) leaveLane(e *entry[T]) {
	heap.Remove(&e.history.lane.entries, int(e.index))

	c := r.classQueue(e.next.class)
	c.len--
	if e.history.lane.entries.Len() == 0 {
		c.waitingLanes--
	}

	// Debts no longer matter when no lane competes for the workers.
	if c.len == 0 {
		c.dropEmptyLanes()
	}
}

// pop removes and returns the entry whose turn it is. There must be one. The
// caller must call settle for it.
func (r *readyQueue[T]) pop(now instant) *entry[T] {
	if !r.fair {
		e := r.byAge.first
		e.link.remove()
		return e
	}

	// Choose the class, and in it the lane that has used the least time.
	c := r.classQueue(nextClass(r.urgent.len, r.changes.len, r.routine.len, r.changeLead))
	c.dropEmptyLanes()
	l := c.byUsage[0]
	c.virtualTime = max(c.virtualTime, l.used)

	e := l.entries.first()
	e.history.ensureRun()
	e.history.run.charged = r.chargeInAdvance(l, now)
	e.history.run.leadResets = r.leadResets

	e.link.remove()
	r.leaveLane(e)
	return e
}

// chargeInAdvance charges a lane for a run that starts now, and returns the
// guessed duration. Without that, the lane would get every worker until its
// first run has ended.
func (r *readyQueue[T]) chargeInAdvance(l *lane[T], now instant) time.Duration {
	if l.running == 0 {
		l.busySince = now
	}
	l.running++

	// The mean covers only runs that have ended, so a lane whose runs hang would
	// look cheap, and take every worker. The time for which none has ended
	// therefore counts too.
	guess := max(minCharge, l.meanDuration, now-l.busySince)
	r.classQueue(l.class).setUsage(l, l.used+guess)
	r.changeLead += leadOf(l.class, guess)
	return guess
}

// nextClass returns the class whose turn it is, given the number of entries in
// each class and readyQueue.changeLead. There must be at least one entry.
func nextClass(urgent, changes, routine int, changeLead time.Duration) Class {
	switch {
	case urgent > 0:
		return Urgent
	case changes == 0:
		return Routine
	case routine > 0 && changeLead >= changeBurst:
		return Routine
	}
	return Change
}

// leadOf returns the amount by which readyQueue.changeLead moves when a class
// uses the worker time d.
func leadOf(class Class, d time.Duration) time.Duration {
	if class == Routine {
		return -changeWeight * d
	}
	return d
}

// settle ends the run for which pop has returned an entry with the history h.
// It replaces the guess that pop has charged by the real duration, and updates
// the averages from which later guesses are made.
func (r *readyQueue[T]) settle(h *history[T], duration time.Duration, now instant) {
	duration = max(duration, minCharge)
	r.meanDuration = movingAverage(r.meanDuration, duration)

	l := h.lane
	if l == nil {
		return // the queue is not fair, so nothing was charged
	}

	h.lane = nil
	l.running--
	l.busySince = now
	isNewLane := l.meanDuration == 0
	l.meanDuration = movingAverage(l.meanDuration, duration)

	// Correct the charge of the class, and then that of the lane.
	correction := duration - h.run.charged
	if h.run.leadResets == r.leadResets {
		r.changeLead += leadOf(l.class, correction)
	}
	c := r.classQueue(l.class)
	c.correctUsage(l, correction)

	// New lanes start at virtualTime. If a stream of them kept it from advancing,
	// the lanes with a debt would starve. So advance it by what each lane would
	// have used if this one and the waiting ones had shared the run equally.
	if isNewLane {
		c.virtualTime += duration / time.Duration(c.waitingLanes+1)
	}
}

// movingAverage returns an average in which the newest value has a weight of a
// quarter. An average of 0 means that newest is the first value.
func movingAverage(average, newest time.Duration) time.Duration {
	if average == 0 {
		return newest
	}
	return average + (newest-average)/4
}

// newLane adds an empty lane, which is not in byUsage yet.
func (c *classQueue[T]) newLane(id laneID, class Class) *lane[T] {
	// Start the scale again when no lane depends on it, so that it cannot overflow.
	if len(c.lanes) == 0 {
		c.virtualTime = 0
	}
	if c.lanes == nil {
		c.lanes = map[laneID]*lane[T]{}
	}

	l := c.spare
	c.spare = nil
	if l == nil {
		l = &lane[T]{}
	}

	*l = lane[T]{id: id, class: class, entries: l.entries, index: -1}
	c.lanes[id] = l
	return l
}

// setUsage changes the usage of a lane, and gives it its place in byUsage.
func (c *classQueue[T]) setUsage(l *lane[T], used time.Duration) {
	c.turns++
	l.used = used
	l.turn = c.turns

	if l.index < 0 {
		heap.Push(&c.byUsage, l)
	} else {
		heap.Fix(&c.byUsage, l.index)
	}
}

// correctUsage adds the difference between the duration of a run and its guess
// to the usage of a lane, and makes sure that the lane is in byUsage.
func (c *classQueue[T]) correctUsage(l *lane[T], correction time.Duration) {
	if correction != 0 || l.index < 0 {
		// A refund for too high a guess can cancel a debt, but earns no credit.
		leastUsage := min(l.used, c.virtualTime)
		c.setUsage(l, max(l.used+correction, leastUsage))
	}

	// If no lane competes for the workers, this one keeps no debt.
	if c.len == 0 {
		c.virtualTime = max(c.virtualTime, l.used)
	}
}

// dropEmptyLanes removes empty lanes from the top of byUsage, until the first
// lane has an entry. A lane with running items stays in lanes, because settle
// still has to correct its usage.
func (c *classQueue[T]) dropEmptyLanes() {
	for len(c.byUsage) > 0 && c.byUsage[0].entries.Len() == 0 {
		l := heap.Pop(&c.byUsage).(*lane[T])
		if l.running == 0 {
			c.dropLane(l)
		}
	}
}

// dropLane forgets a lane that has neither entries nor running items.
func (c *classQueue[T]) dropLane(l *lane[T]) {
	delete(c.lanes, l.id)

	// A lane that has held a backlog would keep the room for it.
	const maxSpareRoom = 16
	if cap(l.entries.entryHeap) <= maxSpareRoom {
		l.id = laneID{}
		c.spare = l
	}
}

// laneHeap is a heap of lanes, for container/heap. The lane that has used the
// least time is first.
type laneHeap[T comparable] []*lane[T]

func (h laneHeap[T]) Len() int { return len(h) }

func (h laneHeap[T]) Less(i, j int) bool {
	if h[i].used != h[j].used {
		return h[i].used < h[j].used
	}
	return h[i].turn < h[j].turn
}

func (h laneHeap[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *laneHeap[T]) Push(l any) {
	l.(*lane[T]).index = len(*h)
	*h = append(*h, l.(*lane[T]))
}

func (h *laneHeap[T]) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	l.index = -1
	(*h)[last] = nil
	*h = (*h)[:last]
	return l
}
