package connect

import (
	"net/url"
	"os"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// repeatedFlags lists the flags that decide which server is asked, and by whom.
// --proxy-url is missing, because kubectl 1.34 rejects it.
var repeatedFlags = []string{
	clientcmd.RecommendedConfigPathFlag,
	clientcmd.FlagContext,
	clientcmd.FlagClusterName,
	clientcmd.FlagAuthInfoName,

	clientcmd.FlagAPIServer,
	clientcmd.FlagTLSServerName,
	clientcmd.FlagCAFile,
	clientcmd.FlagInsecure,

	clientcmd.FlagCertFile,
	clientcmd.FlagKeyFile,
	clientcmd.FlagBearerToken,

	clientcmd.FlagImpersonate,
	clientcmd.FlagImpersonateUID,
	clientcmd.FlagImpersonateGroup,
}

// KubectlFlags returns the flags that make kubectl connect as hark does, each
// with a leading space and quoted for a shell. It must be called before
// CopyPipedFiles, which changes flags to name temporary files.
//
// A value that cannot be repeated becomes a placeholder, as in "--token TOKEN".
// If the flag were left out instead, kubectl would answer for another user or
// cluster, and nobody would notice.
func KubectlFlags(flags *pflag.FlagSet) string {
	var line strings.Builder
	for _, name := range repeatedFlags {
		line.WriteString(formatFlag(flags, name))
	}
	return line.String()
}

// KubeconfigFlag is like KubectlFlags, but returns only --kubeconfig.
func KubeconfigFlag(flags *pflag.FlagSet) string {
	return formatFlag(flags, clientcmd.RecommendedConfigPathFlag)
}

// MayHoldCredential reports whether a flag has a value that KubectlFlags would
// replace by a placeholder. A hint must then not repeat the command line.
func MayHoldCredential(flags *pflag.FlagSet) (found bool) {
	flags.Visit(func(flag *pflag.Flag) {
		value := flag.Value.String()
		shown := formatFlagValue(flag.Name, value)
		isRepeated := shown == console.Quote(value) || shown == console.QuotePath(value)
		if value != "" && !isRepeated {
			found = true
		}
	})
	return found
}

// formatFlag returns a flag with its values, or "" if the user has not set it.
func formatFlag(flags *pflag.FlagSet, name string) string {
	flag := flags.Lookup(name)
	if flag == nil || flag.Value.String() == flag.DefValue {
		return ""
	}
	if flag.Value.Type() == "bool" {
		return " --" + name + "=" + flag.Value.String()
	}

	values := []string{flag.Value.String()}
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		values = list.GetSlice()
	}

	var line strings.Builder
	for _, value := range values {
		line.WriteString(" --" + name + " " + formatFlagValue(name, value))
	}
	return text.Printable(line.String())
}

// formatFlagValue returns the value of a flag as a word of a shell command,
// without any credential.
func formatFlagValue(name, value string) string {
	switch name {
	case clientcmd.FlagBearerToken:
		return "TOKEN"
	case clientcmd.FlagAPIServer, clientcmd.FlagProxyURL:
		return console.Quote(serverWithoutCredentials(value))
	case clientcmd.RecommendedConfigPathFlag,
		clientcmd.FlagCAFile, clientcmd.FlagCertFile, clientcmd.FlagKeyFile:
		if !isRepeatablePath(value) {
			return "PATH"
		}
		return console.QuotePath(value)
	}
	return console.Quote(value)
}

// serverWithoutCredentials puts placeholders in place of "user:password@" in an
// address. The whole address becomes a placeholder if it may hold a credential
// elsewhere, for example because it has a query, or is not a valid URL.
func serverWithoutCredentials(address string) string {
	if !strings.ContainsAny(address, "@?#") {
		return address
	}

	u, err := url.Parse(address)
	if err != nil || u.User == nil {
		return "URL"
	}
	u.User = nil
	if strings.ContainsAny(u.String(), "@?#") {
		return "URL"
	}

	// A login takes the place of the kubeconfig's token, so kubectl would be
	// another user without one.
	u.User = url.UserPassword("USER", "PASSWORD")
	return u.String()
}

// isRepeatablePath reports whether another command could read path too. That is
// false for input that only this process gets, as in --kubeconfig <(cmd), and for
// what is no file at all, such as a key in place of its path.
func isRepeatablePath(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&os.ModeNamedPipe == 0 && path != "/dev/stdin"
}
