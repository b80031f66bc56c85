package raft

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	hashicorp "github.com/hashicorp/raft"

	"skein/manager/api"
	"skein/manager/consensus"
	"skein/manager/store"
)

// voter is a manager's log and transport without its controllers, so that only the test writes.
type voter struct {
	*consensus.Node
	t        *testing.T
	fabric   *fabric
	name     string
	store    *store.Store
	disk     disk
	statfs   disk // While it is frozen, a write waits between the check of the leadership and Raft.
	exitCode atomic.Int32
}

// stream is an end of the fabric as Raft's transport needs it.
type stream struct {
	*raftDoor
	fabric *fabric
}

func newStream(f *fabric, name string) stream {
	return stream{&raftDoor{addr: name, conns: make(chan net.Conn), closed: make(chan struct{})}, f}
}

func (s stream) Dial(to hashicorp.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.fabric.dialRaft(ctx, s.addr, string(to), api.NodeIdentity{})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startVoters returns a group with Skein's default timing. The first voter leads.
func startVoters(t *testing.T, count int) (voters []*voter) {
	f := newFabric()
	t.Cleanup(func() {
		for _, v := range voters {
			v.disk.thaw()
			f.setCut(v.name, true)
			synctest.Wait()
			must(t, v.Close())
		}
		time.Sleep(time.Minute) // The longest timeout must pass before the bubble may end.
	})
	for i := range count {
		voters = append(voters, openVoter(t, f, place(i+1)))
	}
	leader := voters[0]
	must(t, leader.Bootstrap())
	<-leader.LeaderCh()
	for _, v := range voters[1:] {
		must(t, leader.AddVoter(t.Context(), v.name, v.name))
	}
	time.Sleep(time.Second)
	return voters
}

func openVoter(t *testing.T, f *fabric, name string) *voter {
	v := &voter{t: t, fabric: f, name: name, store: store.New(nil)}
	end := newStream(f, name)
	f.doors[name] = &door{raft: end.raftDoor}
	f.doors[v.uncutAddress()] = f.doors[name]
	var err error
	v.Node, err = consensus.Open(consensus.Config{
		NodeID: name, Advertise: name, Dir: t.TempDir(), Stream: end, Store: v.store, Logger: logger().With("voter", name),
		Conditions:   &v.disk,
		DiskFault:    v.disk.write,
		Reserve:      4096,
		FreeSpace:    func() (int64, error) { return 1 << 30, v.statfs.write() },
		AskLogHealth: func(context.Context, consensus.Peer) api.LogHealth_State { return api.LogHealth_SOUND },
		Fatal:        func(code int, _ error) { v.exitCode.Store(int32(code)) },
	})
	must(t, err)
	return v
}

func (v *voter) write(id string) error {
	change := &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: id, Hostname: id}}}
	_, _, err := v.store.Batch(v.t.Context(), []*api.Txn{{Changes: []*api.Change{change}}})
	return err
}

// uncutAddress reaches the voter even while it is cut off.
func (v *voter) uncutAddress() string { return "uncut-" + v.name }

func (v *voter) header() hashicorp.RPCHeader {
	return hashicorp.RPCHeader{ProtocolVersion: hashicorp.ProtocolVersionMax, ID: []byte(v.name), Addr: []byte(v.name)}
}

// receive delivers one message at this very instant, which Raft's random timers would leave to chance.
func (v *voter) receive(send func(*hashicorp.NetworkTransport, hashicorp.ServerAddress) error) {
	courier := hashicorp.NewNetworkTransport(newStream(v.fabric, "courier"), 0, time.Second, io.Discard)
	defer courier.Close()
	must(v.t, send(courier, hashicorp.ServerAddress(v.uncutAddress())))
	synctest.Wait()
}

func (v *voter) receiveHeartbeat(from *voter, term uint64) {
	v.receive(func(courier *hashicorp.NetworkTransport, to hashicorp.ServerAddress) error {
		request := &hashicorp.AppendEntriesRequest{RPCHeader: from.header(), Term: term}
		return courier.AppendEntries("", to, request, &hashicorp.AppendEntriesResponse{})
	})
}

// receiveLeadership delivers the last message of a transfer, which starts an election at once.
func (v *voter) receiveLeadership(from *voter) {
	v.receive(func(courier *hashicorp.NetworkTransport, to hashicorp.ServerAddress) error {
		return courier.TimeoutNow("", to, &hashicorp.TimeoutNowRequest{RPCHeader: from.header()}, &hashicorp.TimeoutNowResponse{})
	})
	if !v.IsLeader() {
		v.t.Fatalf("%s has not won the election", v.name)
	}
}
