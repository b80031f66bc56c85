package deploy

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sys/unix"

	"skein/manager/api/health"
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
	apps := []health.App{{Services: []health.Service{{Name: "web", Unserved: map[string]string{"a.test": "its port is taken by another program"}}}}}

	for _, tc := range []struct {
		name    string
		columns uint16
		want    string
	}{
		{"wide", 80, "  web  a.test is NOT SERVED: its port is taken by another program\n"},
		{"narrow", 50, "  web  a.test is NOT SERVED: its port is taken by\n    another program\n"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: tc.columns}); err != nil {
				t.Fatal(err)
			}

			got := &sizedRecorder{terminal: terminal}
			printAddresses(got, []swarm.Service{web}, apps, nil, "", false)

			if got.String() != tc.want {
				t.Errorf("got %q, want %q", got.String(), tc.want)
			}
		})
	}
}
