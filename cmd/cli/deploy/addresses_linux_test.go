package deploy

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sys/unix"
)

// sizedRecorder keeps what is written, and has the width of a terminal.
type sizedRecorder struct {
	strings.Builder
	terminal *os.File
}

func (r *sizedRecorder) Unwrap() io.Writer { return r.terminal }

func TestAddressesFitTheTerminal(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()

	var web swarm.Service
	web.Spec.Name = "web"
	web.Spec.Labels = map[string]string{"skein.routes": "a.test"}

	for _, tc := range []struct {
		name    string
		columns uint16
		want    string
	}{
		{"wide", 80, "  web  http://a.test is a redirect loop. See: skein why web\n"},
		{"narrow", 50, "  web  http://a.test is a redirect loop. See:\n    skein why web\n"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: tc.columns}); err != nil {
				t.Fatal(err)
			}

			got := &sizedRecorder{terminal: terminal}
			printAddresses(got, []swarm.Service{web}, nil, routeFaults{"a.test": "is a redirect loop"}, nil, "", false)

			if got.String() != tc.want {
				t.Errorf("got %q, want %q", got.String(), tc.want)
			}
		})
	}
}
