package fault

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Rule selects requests and says how they fail. Its fields are documented at
// harktest.Fault. They must stay the same and in the same order, because a Fault
// is converted to a Rule.
type Rule struct {
	// Which requests fail.
	Verb        string
	Resource    string
	Namespace   string
	Name        string
	Subresource string
	Skip        int
	Times       int

	// The error with which the server answers.
	Code       int
	Reason     metav1.StatusReason
	Message    string
	Status     *metav1.Status
	RetryAfter time.Duration

	// Faults of the connection.
	Refuse         bool
	Silent         bool
	Delay          time.Duration
	BytesPerSecond int
	CutAfterBytes  int

	// Delays within the server.
	RemovalDelay time.Duration
	EventDelay   time.Duration

	// Faults of watches.
	AfterEvents     int
	CutEvent        bool
	EventError      bool
	MalformedEvent  bool
	DropEvents      int
	DoubleEvents    int
	ReplayEvents    int
	NoBookmarks     bool
	IgnoreVersion   bool
	NoInitialEvents bool
	NoInitialEnd    bool
}

// Request holds the properties of a request that a Rule can select.
type Request struct {
	Verb, Group, Resource, Namespace, Name, Subresource string
}

// matches reports whether the rule selects a request.
func (r *Rule) matches(req Request) bool {
	// A rule may name a resource with its group, as in "deployments.apps".
	isOfResource := selects(r.Resource, req.Resource) || r.Resource == req.Resource+"."+req.Group
	return isOfResource &&
		selects(r.Verb, req.Verb) &&
		selects(r.Namespace, req.Namespace) &&
		selects(r.Name, req.Name) &&
		selects(r.Subresource, req.Subresource)
}

// selects reports whether a field of a rule matches a value. An empty field
// matches anything.
func selects(field, value string) bool { return field == "" || field == value }
