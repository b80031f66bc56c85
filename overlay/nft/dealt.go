package nft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

// The kernel has no index of flows by backend: any search walks the flows of the whole machine. So each table that deals flows to backends
// has ledgers, sets in which the first packet of a flow enters its backend. A backend that is not in the ledger needs no search.
//
// That holds only for a complete ledger, which says so by holding the unspecified address, its seal. A ledger has no seal when flows are older
// than its table, when somebody flushed it, when it had no room for a backend, and when a search was interrupted. The next search
// then completes it.

// FlowKind selects flows by their protocol. Its value is the name of their ledger.
type FlowKind string

// Kinds of flows.
const (
	AllFlows FlowKind = "dealt"
	UDPFlows FlowKind = "dealt_udp"
)

func (k FlowKind) includes(f Flow) bool { return k == AllFlows || f.Protocol == unix.IPPROTO_UDP }

const (
	// prioLedger is the first that a nat chain may have. A chain that translates a packet hides it from the later ones.
	prioLedger   = -199
	dynsetDelete = 2 // NFT_DYNSET_OP_DELETE
	// ledgerSweep is how often the kernel looks for expired elements. None expires, but the default is every second.
	ledgerSweep = time.Hour
)

// addLedgers gives a table its ledgers and the chains that fill them. These are nat chains, which only the first packet of a flow passes.
func addLedgers(t *Table, f family) {
	for _, kind := range []FlowKind{AllFlows, UDPFlows} {
		name := string(kind)
		match := []part{ctDNAT}
		if kind == UDPFlows {
			match = append(match, proto(unix.IPPROTO_UDP))
		}
		enter := exprs(&expr.Dynset{SetName: name, SrcRegKey: 1, Operation: unix.NFT_DYNSET_OP_ADD})
		unseal := exprs(&expr.Immediate{Register: 1, Data: make([]byte, f.addrLen)}, &expr.Dynset{SetName: name, SrcRegKey: 1, Operation: dynsetDelete})
		t.Sets = append(t.Sets, &Set{Name: name, Key: []Type{f.addrType}, ledger: true})
		t.Chains = append(t.Chains, &Chain{Name: name, Type: "nat", Hook: unix.NF_INET_POST_ROUTING, Priority: prioLedger, Rules: []Rule{
			f.rule(slices.Concat(match, []part{loadDst(1), enter, accept})...),
			// A packet gets here if its backend could not be entered.
			f.rule(slices.Concat(match, []part{unseal})...),
		}})
	}
}

// sealNewLedgers spares a table that was just made its first search, if the namespace has no flow that its ledgers could have missed.
func (s *Syncer) sealNewLedgers(t *Table) {
	for _, set := range t.Sets {
		if set.ledger && s.noFlows() {
			l := s.ledgerOf(familyOf(t.Family == IPv6), FlowKind(set.Name))
			_ = l.change(unix.NFT_MSG_NEWSETELEM, []netip.Addr{l.seal}) // Otherwise the first search seals it.
		}
	}
}

// EndDealtFlows deletes the entries of the flows that were dealt to one of the backends, and returns them.
func (s *Syncer) EndDealtFlows(kind FlowKind, backends ...netip.Addr) ([]Flow, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// One question settles it for any number of backends. If they stay in a ledger, that costs a needless search at most.
	if len(backends) == 0 || s.noFlows() {
		return nil, nil
	}
	var unsealed []ledger
	var suspects []netip.Addr
	complete := true
	for _, f := range []family{v4, v6} {
		l := s.ledgerOf(f, kind)
		asked := l.ofFamily(backends)
		if len(asked) == 0 {
			continue
		}
		listed, sealed, err := l.take(asked)
		if err != nil {
			return nil, err
		}
		if len(listed) > 0 || !sealed {
			unsealed = append(unsealed, l)
		}
		suspects = append(suspects, listed...)
		complete = complete && sealed
	}
	if len(unsealed) == 0 {
		return nil, nil
	}
	request := allFlows()
	if complete && suspects[0].Is4() {
		request = flowsOf(suspects)
	}
	leaving := addrSet(backends)
	staying := map[netip.Addr]bool{}
	ended, err := s.searchFlows(onlyTranslated(request), func(f Flow) bool {
		if !f.Dealt() || !kind.includes(f) {
			return false
		}
		if !complete && !leaving[f.Backend] {
			staying[f.Backend] = true
		}
		return leaving[f.Backend]
	})
	if err != nil {
		return nil, err
	}
	for _, l := range unsealed {
		entries := l.ofFamily(slices.Collect(maps.Keys(staying)))
		// If the ledger is full or gone, it stays without a seal, which costs only another search.
		_ = l.change(unix.NFT_MSG_NEWSETELEM, append(entries, l.seal))
	}
	return ended, nil
}

func addrSet(addrs []netip.Addr) map[netip.Addr]bool {
	set := make(map[netip.Addr]bool, len(addrs))
	for _, addr := range addrs {
		set[addr] = true
	}
	return set
}

// onlyTranslated has the kernel leave out the flows that kept their destination, which on a node that serves routes are nearly all.
func onlyTranslated(request link.Message) link.Message {
	var filter link.Attrs
	filter.Bytes(ctaStatus, binary.BigEndian.AppendUint32(nil, ctDstNAT))
	filter.Bytes(ctaStatusMask, binary.BigEndian.AppendUint32(nil, ctDstNAT))
	request.Body = append(request.Body, filter.Encoded()...)
	return request
}

// ledger is one ledger in the kernel. Its user holds the syncer's lock.
type ledger struct {
	syncer *Syncer
	table  *Table // nil if no table with this ledger is known to be in the kernel; it then lists nothing
	set    *Set
	seal   netip.Addr
}

func (s *Syncer) ledgerOf(f family, kind FlowKind) ledger {
	seal, _ := netip.AddrFromSlice(make([]byte, f.addrLen))
	for t := range s.synced {
		for _, set := range t.Sets {
			if t.Family == f.proto && set.Name == string(kind) {
				return ledger{syncer: s, table: t, set: set, seal: seal}
			}
		}
	}
	return ledger{seal: seal}
}

func (l ledger) ofFamily(addrs []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addrs), func(addr netip.Addr) bool { return addr.BitLen() != l.seal.BitLen() })
}

// take returns those of the backends that the ledger lists, and whether it was sealed. If there are any, it deletes them and the seal.
// That comes before the search, so that a flow which begins during the search enters its backend again.
func (l ledger) take(backends []netip.Addr) (listed []netip.Addr, sealed bool, err error) {
	listed, err = l.listed(backends)
	if err != nil {
		return nil, false, err
	}
	seal, err := l.listed([]netip.Addr{l.seal})
	if err == nil && len(listed) > 0 {
		err = l.change(unix.NFT_MSG_DELSETELEM, slices.Concat(listed, seal))
	}
	return listed, len(seal) > 0, err
}

// listed returns those of the addresses that the ledger holds.
func (l ledger) listed(addrs []netip.Addr) ([]netip.Addr, error) {
	if l.table == nil {
		return nil, nil
	}
	var found []netip.Addr
	for _, addr := range addrs {
		get := elements(unix.NFT_MSG_GETSETELEM, l.table, l.set, map[string]string{AddrKey(addr): ""})[0]
		_, _, err := l.syncer.sock.Get(get)
		if errors.Is(err, unix.ENOENT) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("look for %s in nft set %s: %w", addr, l.set.Name, err)
		}
		found = append(found, addr)
	}
	return found, nil
}

// change adds or deletes addresses in one transaction.
func (l ledger) change(op uint16, addrs []netip.Addr) error {
	if l.table == nil || len(addrs) == 0 {
		return nil
	}
	keys := make(map[string]string, len(addrs))
	for _, addr := range addrs {
		keys[AddrKey(addr)] = ""
	}
	if err := l.syncer.transact(elements(op, l.table, l.set, keys)); err != nil {
		return fmt.Errorf("change nft set %s: %w", l.set.Name, err)
	}
	return nil
}
