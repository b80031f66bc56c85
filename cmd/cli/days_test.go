package cli

import (
	"strings"
	"testing"
)

func TestFlagsTakeDays(t *testing.T) {
	for _, c := range []struct{ command, flag, value, want string }{
		{"deploy", "remove-after", "7d", "168h0m0s"},
		{"deploy", "timeout", "90s", "1m30s"},
		{"audit", "since", "1d12h", "36h"},
		{"audit", "until", "2030-01-31", "2030-01-31"},
		{"service logs", "since", "2d", "48h"},
	} {
		root := New("test")
		cmd, _, err := root.Find(strings.Fields(c.command))
		if err != nil {
			t.Fatal(err)
		}
		help := cmd.Flags().FlagUsages()
		allowDays(root)
		if got := cmd.Flags().FlagUsages(); got != help {
			t.Errorf("the help of %s has changed to\n%s", c.command, got)
		}
		err = cmd.Flags().Set(c.flag, c.value)
		if got := cmd.Flag(c.flag).Value.String(); err != nil || got != c.want {
			t.Errorf("%s --%s %s: got %s, %v, want %s", c.command, c.flag, c.value, got, err, c.want)
		}
	}
}
