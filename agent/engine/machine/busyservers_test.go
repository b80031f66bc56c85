package machine

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"skein/overlay/diag"
)

func TestBusyServers(t *testing.T) {
	const moment = 40 * time.Millisecond
	own := netip.MustParseAddrPort("10.0.0.5:80")
	tests := []struct {
		name  string
		call  diag.Socket
		calls int // beside four clients
		want  bool
	}{
		{"a new connection for each request", diag.Socket{Sent: moment, Received: moment}, 4, true},
		{"kept connections", diag.Socket{SegmentsIn: 9, Sent: moment, Received: 2 * moment}, 3, true},
		{"a call now and then", diag.Socket{Sent: moment, Received: moment}, 2, false},
		{"a pool whose server responds at once", diag.Socket{SegmentsIn: 9, Sent: moment, Received: moment}, 4, false},
		{"a log collector", diag.Socket{Sent: moment, Received: time.Hour}, 4, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			call := test.call
			call.State = diag.Established
			call.Remote = netip.MustParseAddrPort("10.0.0.2:9000")

			listener := []diag.Socket{{State: diag.Listen, Local: own}}
			clients := slices.Repeat([]diag.Socket{{State: diag.Established, Local: own}}, 4)
			calls := slices.Repeat([]diag.Socket{call}, test.calls)

			if got := busyServers(slices.Concat(listener, clients, calls)); slices.Contains(got, call.Remote) != test.want {
				t.Errorf("got %v, want the server in it: %v", got, test.want)
			}
		})
	}
}
