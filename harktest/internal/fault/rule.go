package fault

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Rule selects requests and says how they fail. Its fields are documented at
// harktest.Fault. They must stay the same and in the same order, because a Fault
// is converted to a Rule.
type Rule struct {
	Verb        string
	Resource    string
	Namespace   string
	Name        string
	Subresource string
	Skip        int
	Times       int

	Code       int
	Reason     metav1.StatusReason
	Message    string
	Status     *metav1.Status
	RetryAfter time.Duration

	Refuse         bool
	Silent         bool
	Delay          time.Duration
	BytesPerSecond int
	CutAfterBytes  int

	RemovalDelay time.Duration
	EventDelay   time.Duration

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

// Request has the properties of a request that a Rule can select.
type Request struct {
	Verb, Group, Resource, Namespace, Name, Subresource string
}

// matches reports whether the rule selects a request. An empty field matches
// anything.
func (r *Rule) matches(q Request) bool {
	return (r.Verb == "" || r.Verb == q.Verb) &&
		(r.Resource == "" || r.Resource == q.Resource || r.Resource == q.Resource+"."+q.Group) &&
		(r.Namespace == "" || r.Namespace == q.Namespace) &&
		(r.Name == "" || r.Name == q.Name) &&
		(r.Subresource == "" || r.Subresource == q.Subresource)
}
