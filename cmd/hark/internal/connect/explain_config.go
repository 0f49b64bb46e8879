package connect

import (
	"errors"
	"os"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// flagMistakes maps parts of client-go's configuration errors to advice about the
// flag that causes them. These errors have no type.
var flagMistakes = []struct {
	part string
	try  text.Message
}{
	{"without impersonating a user", text.TryAs},
	{"Invalid timeout value", text.TryTimeout},
	{"invalid 'proxy-url'", text.TryProxy},
	{"kube: server address", text.TryServerURL},
}

// explainConfigError describes an invalid configuration.
func explainConfigError(env *cmdutil.Env, f *cmdutil.Failure, wrong *ConfigError) {
	f.Message = "error: " + wrong.Error()
	f.Try = env.Say(text.TryContexts)

	for _, mistake := range flagMistakes {
		if strings.Contains(wrong.Error(), mistake.part) {
			f.Code = cmdutil.ExitUsage
			f.Try = env.Say(mistake.try)
			return
		}
	}

	switch {
	case !errors.Is(wrong, os.ErrNotExist):
	case strings.Contains(wrong.Error(), "invalid configuration"):
		// The kubeconfig exists, but refers to a file that does not.
		f.Try = env.Say(text.TryFiles)
	default:
		// The kubeconfig itself is missing.
		f.Try = env.Say(text.TryDemo, "command", env.CommandPath, "demo", env.ProgramName)
	}
}

// translateSearchedLocations lists where a configuration was searched, in the
// user's language. kube returns English phrases, and the catalogue has their
// translations.
func translateSearchedLocations(env *cmdutil.Env, looked []string) string {
	translated := make([]string, len(looked))
	for i, place := range looked {
		for _, part := range text.ConfigPlaces {
			place = strings.Replace(place, text.English.Say(part), env.Say(part), 1)
		}
		translated[i] = place
	}
	return env.Lang.Sentences(translated)
}
