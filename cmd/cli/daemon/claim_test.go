package daemon

import (
	"strings"
	"testing"
)

func TestWhoTheClientClaimsToBe(t *testing.T) {
	for _, c := range []struct{ variable, value, account, computer, want string }{
		{"", "", "ann", "laptop.local", "ann@laptop"},
		{"", "", `OFFICE\Zoë Li`, "pc", "Zoë_Li@pc"},
		{"", "", "", "", ""},
		{"SUDO_USER", "ann", "root", "a", "ann@a"},
		{"GITHUB_ACTOR", "renovate[bot]", "runner", "vm", "renovate[bot]"},
		{"GITLAB_USER_LOGIN", "user ann\n\x1b\u3164\xff", "root", "vm", "user_ann____"},
		{"GITHUB_ACTOR", strings.Repeat("a", 1000), "", "", strings.Repeat("a", 64)},
	} {
		env := map[string]string{c.variable: c.value}
		if got := claimOf(func(name string) string { return env[name] }, c.account, c.computer); got != c.want {
			t.Errorf("%q: got %q", c, got)
		}
	}
}
