package output

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"skein/cmd/cli/input"
)

func TestWhoCanBeAsked(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()

	for _, test := range []struct {
		name  string
		stdin io.Reader
		ci    string
		want  bool
	}{
		{name: "a terminal", stdin: terminal, want: true},
		{name: "a terminal in CI", stdin: terminal, ci: "true"},
		{name: "a script", stdin: strings.NewReader("y\n")},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("CI", test.ci)
			cmd := &cobra.Command{}
			cmd.SetIn(input.Interruptible(t.Context(), test.stdin))

			if got := CanAsk(cmd); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
