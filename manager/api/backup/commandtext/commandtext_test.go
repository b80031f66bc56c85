package commandtext

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// password has a letter that no message has, so that a test finds any part of it.
const password = "ZZZZZZZZ"

func TestEchoesOfRealPrograms(t *testing.T) {
	tests := []struct {
		name    string
		command []string
		keeps   string
	}{
		{"syntax error", []string{"bash", "-c", "true\ntrue " + password + " )"}, "syntax error"},
		{"trace", []string{"sh", "-xc", "no_such_dump " + password}, "no_such_dump: not found"},
		{"option on a line of its own", []string{"sh", "-c", "true\n-p'" + password + " Z'"}, "not found"},
		{"unknown option", []string{"ls", "--login=" + password}, "--login"},
		{"value of an option", []string{"ls", "-a", password}, "No such file"},
		{"URL", []string{"ls", "postgres://app:" + password + "@db/shop"}, "db/shop"},
		{"a script's own message", []string{"sh", "-c", "P=" + password + "; echo orders missing $P"}, "orders missing"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("LC_ALL", "C")
			output, err := exec.Command(test.command[0], test.command[1:]...).CombinedOutput()
			if !strings.Contains(string(output), password) {
				t.Fatalf("the program has not echoed the password: %q, %v", output, err)
			}

			if got := HideEcho(string(output), test.command); strings.Contains(got, "Z") || !strings.Contains(got, test.keeps) {
				t.Errorf("got %q, want %q and no password", got, test.keeps)
			}
		})
	}
}

func TestOlderErrorsCutAnywhere(t *testing.T) {
	exited := func(output string, command ...string) string {
		return fmt.Sprintf("node a: %.200q exited with 2: %q", command, output)
	}
	dump := []string{"mysqldump", "-p" + password}
	longScript := strings.Repeat("true; ", 40) + password
	current := Name("dump", dump) + fmt.Sprintf(" exited with 2: %q", `want ["a"]`)

	tests := []struct{ name, text, keeps string }{
		{"exit code", exited("access denied", dump...), `"mysqldump" exited with 2: "access denied"`},
		{"no output", fmt.Sprintf("%q has printed nothing", dump), "has printed nothing"},
		{"two nodes", exited("first", dump...) + "\n" + exited("second", dump...), "second"},
		{"brackets in an argument", exited("denied", "sh", `["a"] \"] `+password), "denied"},
		{"a line as the program", exited("", "mysqldump -p"+password), "mysqldump"},
		{"a variable as the program", exited("", "P="+password, "pg_dump"), "exited with 2"},
		{"echo", exited("unknown: -p"+password, dump...), "unknown"},
		{"echo of a shortened argument", exited(longScript, "sh", "-c", longScript), "exited with 2"},
		{"echo without its beginning", exited("ZZ"+strings.Repeat(".", 498), dump...), "exited with 2"},
		{"this version's error", current, current},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := StripArguments(test.text); !strings.Contains(got, test.keeps) || StripArguments(got) != got {
				t.Errorf("got %s, want a stable text with %s", got, test.keeps)
			}

			for end := range len(test.text) + 1 {
				if got := StripArguments(test.text[:end] + ". See: skein backup status"); strings.Contains(got, "Z") {
					t.Fatalf("cut at %d: %s", end, got)
				}
			}
		})
	}
}
