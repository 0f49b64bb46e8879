package tour

import (
	"log/slog"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/telemetry"
)

// newManager returns a manager without a log, because the screen and the
// dashboard show the reconciles and their errors.
func (p *player) newManager(namespace string, observers ...telemetry.Observer) *hark.Manager {
	return hark.NewManager(p.client, hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(namespace),
		Observers:  observers,
		Logger:     slog.New(slog.DiscardHandler),
	})
}
