package hook

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestCommand_findsNamesInCode(t *testing.T) {
	for _, tc := range []struct {
		command string // words are separated by |
		unsafe  bool
	}{
		{"/bin/sh|-c|echo {name}", true},
		{"bash|-ec|echo '{namespace}'", true},
		{"bash|-euo|pipefail|-c|echo {name}", true},
		{"bash|--norc|-c|-e|echo {name}", true},
		{"env|A=1|/usr/bin/zsh|-c|echo {name}", true},
		{"python3.13|-c|print('{name}')", true},
		{"perl|-ne|print '{name}'", true},
		{"perl|-eprint '{name}'", true},
		{"bash|-O|extglob|-c|echo {name}", true},
		{"python3|-W|ignore|-c|print('{name}')", true},
		{"ruby|-r|json|-e|puts '{name}'", true},
		{"node|--eval|console.log('{name}')", true},
		{"node|--print='{name}'", true},
		{"python3|-W|ignore|script.py|-c|{name}", false},
		{"sh|-c|echo \"$1\"|sh|{name}", false},
		{"sh|-c|echo \"$HARK_NAME\"", false},
		{"bash|./sync.sh|-c|{name}", false},
		{"./sync.sh|-c|{name}", false},
		{"sh|./sync.sh|{name}", false},
		{"perl|-e|1;|-e|system '{name}'", true},
		{"perl|-e|print @ARGV|--|-e|{name}", false},
		{"python3|-c|print(sys.argv)|-c|{name}", false},
		{"fish|-c|true|-c|{name}", true},
		{"node|-e|1|-e|{name}", true},
		{"bash|+x|-c|{name}", true},
		{"nodejs|-e|{name}", true},
		{"yq|--argjson|a|1|{name}", true},
		{"jq|{name}", true},
		{"timeout|5|jq|-c|--arg|a|b|{namespace}", true},
		{"yq|eval|{name}", true},
		{"awk|-F|:|{name}", true},
		{"jq|{ name }", false},
		{"jq|--arg|n|{name}|$n|{name}.json", false},
		{"awk|-v|n={name}|{print n}", false},
		{"sh|-c|echo {kind}", false},
		{"kubectl|get|node|-o=name|{name}", false},
		{"timeout|5|/bin/kubectl|get|node|-owide|{name}", false},
		{"kubectl|logs|-c|jq|{name}", false},
		{"kubectl|exec|web|--|node|-e|{name}", true},
		{"env|KUBECTL=/bin/kubectl|sh|-c|echo {name}", true},
		{"sh", false},
	} {
		words := strings.Split(tc.command, "|")
		if code := (Command{Path: words[0], Args: words[1:]}).CodeWithName(); (code != "") != tc.unsafe {
			t.Errorf("%s: found %q", tc.command, code)
		}
	}
}

func TestCommand_parksUnsafeNames(t *testing.T) {
	// Arguments are separated by |. An empty want means that the name is refused.
	for _, tc := range []struct{ args, name, want string }{
		{"delete|{name}", "--all", ""},
		{"delete|{name}.yaml", "-rf", ""},
		{"delete|{name}", "all", "delete|all"},
		{"delete|role/{name}", "system:A_b.c@d-1", "delete|role/system:A_b.c@d-1"},
		{"delete|{namespace}|{name}", "a", "delete||a"},
		{"delete|--|{name}", "all", "delete|--|all"},
		{"delete|--|{name}", "--all", ""},
		{"host|touch|--|{name}", "a;touch injected", ""},
		{"--|{kind}|{namespace}|{name}", "$(a b)", ""},
		{"get|{namespace}", "$(not used)", "get|"},
		{"lock|-c|echo {name}", "$(touch owned)", ""},
		{"lock|-c|{name}", "touch owned", ""},
		{"lock|-c|kubectl delete role {name}", "--all", ""},
		{`BEGIN { print "{name}" }`, `" system("touch owned") "`, ""},
		{"host|--|echo|{name}", ";reboot", ""},
		{"--|echo {name}", "`reboot`", ""},
		{"-d|{name}", "@token", ""},
		{"{name}", "a\n", ""},
		{"{name}", "a=b", ""},
		{"{name}", "a＂b", ""}, // Windows may convert it to a quote
	} {
		args, err := Command{
			Path: "/bin/kubectl",
			Args: strings.Split(tc.args, "|"),
		}.ArgsFor(Key{Name: tc.name})
		if (err != nil) != (tc.want == "") || err == nil && !slices.Equal(args, strings.Split(tc.want, "|")) {
			t.Errorf("%s for %s: %q, %v", tc.args, tc.name, args, err)
		}
	}
}

func TestCommand_parksEachUnsafeValueAfterTwoDashes(t *testing.T) {
	const unsafe = "a;reboot"
	key := Key{Kind: unsafe, Namespace: unsafe, Name: unsafe}
	for _, placeholder := range []string{"{kind}", "{namespace}", "{name}"} {
		_, err := Command{Args: []string{"--", placeholder}}.ArgsFor(key)
		if _, parks := errors.AsType[*ParkError](err); !parks || strings.Contains(err.Error(), "--") {
			t.Errorf("%s: error %v; want to park, without recommending --", placeholder, err)
		}
	}
}

func TestCommand_jobIsTheProgramOrItsScript(t *testing.T) {
	for want, commands := range map[string][][]string{
		"a.py": {
			{"/v1/a.py", "-v", "1", "b.yaml"},
			{"python3", "-u", "a.py", "-c", "b.yaml"},
			{"uv", "run", "a.py"},
			{"env", "A=b.c", "timeout", "1.5", "/bin/python3.12", "/v2/a.py"},
		},
		"": {
			{"sh", "-c", "./a.sh"},
			{"kubectl", "apply", "-f", "a.yaml"},
			{"sudo", "kubectl", "-f", "a.yaml"},
			{"python3", "-m", "a"},
		},
	} {
		for _, words := range commands {
			if got, named := (Command{Path: words[0], Args: words[1:]}).ProgramName(); named != (want != "") ||
				named && got != want {
				t.Errorf("%q: %s, %t; want %q", words, got, named, want)
			}
		}
	}
}

func TestCommand_parksUnsafeNamespaces(t *testing.T) {
	_, err := Command{Args: []string{"-c", "echo {namespace}"}}.ArgsFor(Key{
		Namespace: "$(reboot)", Name: "a",
	})
	if _, parks := errors.AsType[*ParkError](err); !parks ||
		!strings.Contains(err.Error(), "$HARK_NAMESPACE") {
		t.Errorf("error %v; want to park, with the name of the variable", err)
	}
}
