package diagnose

import (
	"testing"

	"skein/manager/api/endpoint"
	"skein/runtime/reason"
)

func TestLostAddressReplacesFirewallAdvice(t *testing.T) {
	w := newWorld()
	set(w.reports["a"], `{"Member":{"Device":"","MTU":1400,"Gossip":{"id-b":false},"LostAddress":{"Address":"10.0.0.2","Device":"eth0","Successor":"10.0.0.3"}}}`)
	set(w.reports["b"], `{"Member":{"Managers":{"a:2377":"no route to host"},"Gossip":{"id-a":false}}}`)
	var checked []endpoint.NetCheckNode
	set(&checked, `[{"NodeID":"id-b","Hostname":"b","Differences":[{"Table":"paths"}]}]`)
	checked[0].Differences[0].Reason = reason.Reason{Node: "a", Name: "10.0.0.2:4789"}
	w.paths[endpoint.CheckNet.Path] = checked
	const want = `problem address $ skein machine add --address "${LOGIN:?}"=10.0.0.3 "${LOGIN:?}"`
	if got := summary(w.doctor(t, true).Findings); got != want {
		t.Errorf("found\n%s\nwant\n%s", got, want)
	}
}

func TestMTUOfAnUnknownDevice(t *testing.T) {
	w := newWorld()
	set(w.reports["c"], `{"Member":{"Device":"","MTU":1400}}`)
	const want = `advice mtu c$ ip link set dev "${DEVICE:?}" mtu 1500`
	if got := summary(w.doctor(t, true).Findings); got != want {
		t.Errorf("found\n%s\nwant\n%s", got, want)
	}
}
