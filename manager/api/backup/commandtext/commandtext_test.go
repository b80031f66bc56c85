package commandtext

import (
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
