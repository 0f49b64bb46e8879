package cmdutil

import (
	"os/exec"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// pluginFailure is what client-go puts before the error of a credential plugin.
// It flattens that error to a string, so there is no type to look for.
const pluginFailure = "getting credentials: "

// PluginHint returns advice if failure, the text of a request's error, says
// that the credential plugin has failed. Otherwise it returns "".
func (env *Env) PluginHint(failure string) string {
	if env.CredentialPlugin == "" || !strings.Contains(failure, pluginFailure) {
		return ""
	}

	plugin := text.Printable(env.CredentialPlugin)
	if _, err := exec.LookPath(env.CredentialPlugin); err != nil {
		return env.Say(text.TryInstallPlugin, "plugin", plugin)
	}
	if env.PluginPolicyFile != "" {
		return env.Say(text.TryPluginPolicy, "plugin", plugin, "file", text.Printable(env.PluginPolicyFile))
	}
	return env.Say(text.TryPluginLogin, "plugin", plugin)
}

// WarnOfRequest is like Warn, for a warning that includes the error of a
// request. If the credential plugin has failed, the request has never reached
// the server, so the advice of PluginHint replaces hint.
func (env *Env) WarnOfRequest(warning string, hint text.Message, pairs ...string) {
	try := env.PluginHint(warning)
	if try == "" {
		try = env.Say(hint, pairs...)
	}
	env.Log(FormatWarning(warning, try))
}
