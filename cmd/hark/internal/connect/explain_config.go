package connect

import (
	"errors"
	"os"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/connection"
)

// flagMistakes lists the configuration errors that are caused by a flag, with
// advice for each. These errors have no type of their own, so they are
// recognized by a part of their text. The last one is worded by kube.New, and
// the others by client-go.
var flagMistakes = []struct {
	part string
	try  text.Message
}{
	{part: "without impersonating a user", try: text.TryAsUser},
	{part: "Invalid timeout value", try: text.TryRequestTimeout},
	{part: "invalid 'proxy-url'", try: text.TryProxy},
	{part: "kube: server address", try: text.TryServerURL},
}

// explainConfigError fills in f for an invalid configuration. Unless the cause
// is a flag or a missing file, the advice is to check the kubeconfig's
// contexts.
func explainConfigError(env *cmdutil.Env, f *cmdutil.Failure, err *ConfigError) {
	f.Message = "error: " + err.Error()
	f.Try = env.Say(text.TryContexts, "flags", env.KubeconfigFlag)

	if errors.Is(err, connection.ErrContents) {
		f.Try = env.Say(text.TryPathOfContents)
		return
	}
	for _, mistake := range flagMistakes {
		if strings.Contains(err.Error(), mistake.part) {
			f.Code = cmdutil.ExitUsage
			f.Try = env.Say(mistake.try)
			return
		}
	}

	if !errors.Is(err, os.ErrNotExist) {
		return
	}
	if strings.Contains(err.Error(), "invalid configuration") {
		// The kubeconfig exists, but refers to a file that does not.
		f.Try = env.Say(text.TryCertificatePaths)
	} else {
		// The kubeconfig itself is missing.
		f.Try = env.Say(text.TryKubeconfigOrDemo, "command", env.CommandPath, "demo", env.ProgramName)
	}
}

// translateSearchedLocations lists the places where a configuration was looked
// for, in the user's language. Package kube describes them in English, so each
// phrase in text.ConfigPlaces is replaced by its translation.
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
