package tour

import (
	"log/slog"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/observe"
)

// newManager returns a manager without a log, because the screen and the
// dashboard show the reconciles and their errors.
func (p *player) newManager(namespace string, observers ...observe.Observer) *hark.Manager {
	return hark.NewManager(p.client, hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(namespace),
		Observers:  observers,
		Logger:     slog.New(slog.DiscardHandler),
	})
}
