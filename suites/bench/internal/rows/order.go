package rows

import (
	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/order"
)

// orderGroup has the rows about when a queue runs its keys, rather than what
// that costs. Package order has their scenarios.
func orderGroup() Group {
	const restart = "After a restart with 10,000 objects: time to reconcile "
	missed := value{order.MissedChange, restart + "the object that changed last during the downtime"}
	earlier := value{
		order.MissedEarlier,
		restart + "an object that changed during the downtime, before 1,000 others did",
	}
	overload := value{
		order.FirstList,
		"Time to reconcile 1,000 existing objects, while new ones need 110 % of the workers for an hour",
	}
	quick := value{
		order.QuickKeys,
		"Time for 1,000 reconciles of 10 ms behind 1,000 of 10 s in another namespace",
	}
	herd := value{
		order.HerdCalls,
		"Retries in the busiest second of the second minute, if 10,000 objects keep failing",
	}
	loop := value{
		order.LoopCalls,
		"Reconciles in one minute, if each fails and writes a new error into the status",
	}

	tunedWith := func(setting string) side {
		return side{"manager+tuned", "controller-runtime with " + setting}
	}

	return Group{
		Name:    "order",
		job:     client.Job{Order: true},
		measure: (*Runner).runAlternatingRounds,
		rows: []row{
			{name: "order-missed", value: missed, peer: manager, ours: hark},
			{name: "order-missed-earlier", value: earlier, peer: manager, ours: hark},
			{
				name: "order-missed-earlier-tuned", value: earlier,
				peer: tunedWith("a handler that puts unobserved generations first"), ours: hark,
			},
			{name: "order-overload", value: overload, peer: manager, ours: hark},
			{name: "order-overload-client-go", value: overload, peer: stock, ours: hark},
			{name: "order-namespaces", value: quick, peer: manager, ours: hark},
			{
				name: "order-namespaces-tuned", value: quick,
				peer: tunedWith("100 workers instead of 10"), ours: hark,
			},
			{name: "order-herd", value: herd, peer: manager, ours: hark},
			{name: "order-herd-client-go", value: herd, peer: stock, ours: hark},
			{name: "order-loop", value: loop, peer: manager, ours: hark},
			{
				name: "order-loop-tuned", value: loop,
				peer: tunedWith("`GenerationChangedPredicate`"), ours: hark,
			},
		},
	}
}
