package nft

import (
	"math/rand/v2"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

// dealingNode deals port n of its loopback device to backend n.
type dealingNode struct {
	*Syncer
	t        *testing.T
	ns       *link.NS
	table    *Table
	lastPort int
}

const testBackends = 4

func testBackend(n int) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 1, byte(n)}) }

func newDealingNode(t *testing.T) *dealingNode {
	ns, s := testSyncer(t)
	loopback(t, ns)
	node := &dealingNode{Syncer: s, t: t, ns: ns, table: meshTable(false), lastPort: 2000}
	for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
		for n := 1; n <= testBackends; n++ {
			node.table.Set("pubs").Put(PortKey(protocol, uint16(n)), PickChain(64))
			for slot := range 64 {
				node.table.Set("slots").Put(SlotKey(PortKey(protocol, uint16(n)), slot), AddrPort(testBackend(n), 80))
			}
		}
	}
	node.sync()
	node.must(ns.Sysctl(map[string]string{"netfilter/nf_conntrack_udp_timeout": "600"}))
	node.must(unix.Listen(node.socket(unix.SOCK_STREAM, 80), 1000))
	return node
}

func (n *dealingNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *dealingNode) sync() (changed bool) {
	changed, err := n.Sync(n.table, true)
	n.must(err)
	return changed
}

func (n *dealingNode) socket(socketType, port int) (fd int) {
	n.must(n.ns.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_INET, socketType|unix.SOCK_CLOEXEC, 0)
		return err
	}))
	n.t.Cleanup(func() { unix.Close(fd) })
	n.must(unix.Bind(fd, &unix.SockaddrInet4{Port: port}))
	return fd
}

// open begins a flow that stays silent afterwards.
func (n *dealingNode) open(socketType, backend int) {
	n.lastPort++
	fd := n.socket(socketType, n.lastPort)
	n.must(unix.Connect(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: backend}))
	if socketType == unix.SOCK_DGRAM {
		n.must(unix.Send(fd, []byte("x"), 0))
	}
}

func (n *dealingNode) end(kind FlowKind, backend int) (flows int, searched bool) {
	before := n.Searches()
	ended, err := n.EndDealtFlows(kind, testBackend(backend))
	n.must(err)
	return len(ended), n.Searches() > before
}

// Whatever happens to a ledger, exactly the flows of a backend are ended. A complete one spares the search for a backend without any.
func TestLedgersMissNoFlow(t *testing.T) {
	node := newDealingNode(t)
	random := rand.New(rand.NewPCG(48, 5))
	var tcp, udp [testBackends + 1]int
	for step := range 80 {
		backend := 1 + random.IntN(testBackends)
		switch random.IntN(9) {
		case 0, 1, 2:
			node.open(unix.SOCK_STREAM, backend)
			tcp[backend]++
		case 3, 4:
			node.open(unix.SOCK_DGRAM, backend)
			udp[backend]++
		case 5:
			node.must(node.transact(replaceTable(node.table, true)))
			node.sealNewLedgers(node.table)
		case 6:
			if got, _ := node.end(UDPFlows, backend); got != udp[backend] {
				t.Fatalf("step %d: ended %d UDP flows, want %d", step, got, udp[backend])
			}
			udp[backend] = 0
		default:
			if got, _ := node.end(AllFlows, backend); got != tcp[backend]+udp[backend] {
				t.Fatalf("step %d: ended %d flows, want %d", step, got, tcp[backend]+udp[backend])
			}
			tcp[backend] = 0
			udp[backend] = 0
			if _, searched := node.end(AllFlows, backend); searched {
				t.Fatalf("step %d: searched for flows that were ended already", step)
			}
		}
	}
	if node.sync() {
		t.Error("a comparison takes the entries of a ledger for a difference")
	}
}

func TestLedgerOfANewNamespaceIsComplete(t *testing.T) {
	node := newDealingNode(t)
	node.open(unix.SOCK_STREAM, 1)
	if _, searched := node.end(AllFlows, 2); searched {
		t.Error("searched for a backend that never had a flow")
	}
}

func TestFullLedgerMissesNoFlow(t *testing.T) {
	node := newDealingNode(t)
	msgs := replaceTable(node.table, true)
	smallSet := newSet(node.table, node.table.Set(string(AllFlows)), uint32(len(node.table.Sets)-1))
	var size link.Attrs
	size.Nest(unix.NFTA_SET_DESC, nil, func(desc *link.Attrs) { desc.BE32(unix.NFTA_SET_DESC_SIZE, 2) })
	for i := range msgs {
		if string(msgs[i].Body) == string(smallSet.Body) {
			msgs[i].Body = append(msgs[i].Body, size.Encoded()...)
		}
	}
	node.must(node.transact(msgs))
	node.sealNewLedgers(node.table) // The seal takes one of the two places.
	node.open(unix.SOCK_STREAM, 1)
	node.open(unix.SOCK_STREAM, 2)
	listed, err := node.ledgerOf(v4, AllFlows).listed([]netip.Addr{testBackend(2)})
	if len(listed) > 0 || err != nil {
		t.Fatalf("the ledger is not full: %v, %v", listed, err)
	}
	for _, backend := range []int{2, 1} {
		if got, _ := node.end(AllFlows, backend); got != 1 {
			t.Errorf("ended %d flows of backend %d, want 1", got, backend)
		}
	}
}

// After an upgrade the driver must still know which ports it serves.
func TestLoadKeepsElementsOfATableWithOtherRules(t *testing.T) {
	node := newDealingNode(t)
	node.table = meshTable(false)
	node.table.Chains = append(node.table.Chains, &Chain{Name: "new"})
	node.must(node.Load(node.table))
	if got := node.table.Set("pubs").Len(); got != 2*testBackends {
		t.Errorf("loaded %d ports, want %d", got, 2*testBackends)
	}
	if changed, err := node.Sync(node.table, false); !changed || err != nil {
		t.Errorf("the rules were not replaced: %v", err)
	}
}

// A busy client uses its ports again. Its new flow has the same source and destination as the old one, and another backend.
func TestEndingSparesANewFlowFromTheSamePort(t *testing.T) {
	node := newDealingNode(t)
	kernel, err := NewSyncer(node.ns)
	node.must(err)
	defer kernel.Close()
	node.socket(unix.SOCK_DGRAM, 80)
	client := node.socket(unix.SOCK_DGRAM, 2000)
	node.must(unix.Connect(client, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: 1}))
	node.must(unix.Send(client, []byte("old"), 0))
	for slot := range 64 {
		node.table.Set("slots").Put(SlotKey(PortKey(unix.IPPROTO_UDP, 1), slot), AddrPort(testBackend(2), 80))
	}
	node.sync()

	_, err = node.EndAnyFlows(func(f Flow) bool {
		if f.Backend != testBackend(1) {
			return false
		}
		// The search has found the old flow. Before it deletes that, the flow ends and the port is used again.
		_, err := kernel.ForgetFlows(0, testBackend(1))
		node.must(err)
		node.must(unix.Send(client, []byte("new"), 0))
		return true
	})
	node.must(err)
	if left, _ := node.end(AllFlows, 2); left != 1 {
		t.Errorf("the other backend has %d flows, want the new one", left)
	}
}
