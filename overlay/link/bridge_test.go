package link

import (
	"bytes"
	"testing"

	"golang.org/x/sys/unix"
)

func TestNewBridgeDoesNotSnoop(t *testing.T) {
	_, c := testNS(t)
	if err := c.AddBridge(End{Name: "b0"}); err != nil {
		t.Fatal(err)
	}
	ask := Attrs{b: ifinfo(0, 0, 0)}
	ask.Str(unix.IFLA_IFNAME, "b0")
	_, body, err := c.Get(Message{Type: unix.RTM_GETLINK, Body: ask.b})
	if err != nil {
		t.Fatal(err)
	}
	value := body[unix.SizeofIfInfomsg:]
	for _, want := range []uint16{unix.IFLA_LINKINFO, unix.IFLA_INFO_DATA, unix.IFLA_BR_MCAST_SNOOPING} {
		var found []byte
		for typ, v := range Parse(value) {
			if typ == want {
				found = v
			}
		}
		value = found
	}
	if !bytes.Equal(value, []byte{0}) {
		t.Errorf("multicast snooping is %v, want 0", value)
	}
}
