package nft

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// An accept in one table does not keep another table from dropping the packet. So where somebody's firewall drops by default what is forwarded
// (ufw, Docker, a chain written by hand), containers would be cut off. Pass puts rules that accept our devices at the end of such a
// chain: what the firewall refuses by a rule of its own stays refused, only its default does not hold for containers, whose own tables say
// what may reach them. The rules carry a comment by which they are found again and taken out.

// passComment begins the comment of our rules in foreign chains.
const passComment = "skein forward "

// foreignChain is somebody else's base chain that filters packets.
type foreignChain struct {
	family      byte
	table, name string
	hook        uint32
	policyDrop  bool
	rules       []foreignRule
}

type foreignRule struct {
	handle   uint64
	ours     string // what of ours it does, empty: not ours
	terminal bool   // it drops or rejects whatever gets so far
	refuses  bool   // it drops or rejects some packets, or leads to a chain that may
}

// Passage is what foreign firewalls must let through. Devices may be patterns ("skgw-*").
type Passage struct {
	Forwarded []string // devices from and to which the node forwards
	Local     []string // devices that carry the node's own packets
	Port      uint16   // a TCP port of the node that everybody may reach; 0: none
}

// tunnelOutput is the one rule of ours that goes before a firewall's own. The tunnel's inner addresses are link-local, and Oracle Cloud's
// images reject what is sent to that range, to protect the boot disk. What enters the tunnel cannot reach that disk, and the firewall still
// judges the encrypted packet.
const tunnelOutput = "oifname " + ident.TunnelDevice

func (c *foreignChain) String() string {
	return familyName(c.family) + " " + c.table + " " + c.name
}

// ownTables is how our tables' names begin.
const ownTables = "skein_"

// firewalldTable may be changed by firewalld alone.
const firewalldTable = "firewalld"

// HasFirewalld reports whether firewalld filters this namespace.
func (s *Syncer) HasFirewalld() (found bool, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.sock.Dump(message(unix.NFT_MSG_GETTABLE, 0, unix.NFPROTO_INET, func(*link.Attrs) {}), func(_ uint16, b []byte) error {
		found = found || cString(link.Attribute(b[4:], unix.NFTA_TABLE_NAME)) == firewalldTable
		return nil
	})
	return found, err
}

// Port is the netlink port of the syncer's own changes.
func (s *Syncer) Port() uint32 { return s.sock.Port() }

// Pass adds our rules to the foreign chains that need them, and takes them out of the others. It tells whether anything changed.
func (s *Syncer) Pass(p Passage) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	chains, err := s.foreignChains()
	if err != nil {
		return false, fmt.Errorf("read foreign firewalls: %w", err)
	}
	if len(chains) == 0 {
		return false, nil
	}
	want := map[uint32]map[string]Rule{unix.NF_INET_FORWARD: {}, unix.NF_INET_LOCAL_IN: {}, unix.NF_INET_LOCAL_OUT: {}}
	for _, d := range p.Forwarded {
		want[unix.NF_INET_FORWARD]["iifname "+d] = passRule(expr.MetaKeyIIFNAME, d)
		want[unix.NF_INET_FORWARD]["oifname "+d] = passRule(expr.MetaKeyOIFNAME, d)
	}
	for _, d := range p.Local {
		want[unix.NF_INET_LOCAL_IN]["iifname "+d] = passRule(expr.MetaKeyIIFNAME, d)
		want[unix.NF_INET_LOCAL_OUT]["oifname "+d] = passRule(expr.MetaKeyOIFNAME, d)
	}
	if p.Port != 0 {
		want[unix.NF_INET_LOCAL_IN][fmt.Sprintf("tcp dport %d", p.Port)] = portRule(p.Port)
	}
	var errs []string
	for _, c := range chains {
		if c.table == firewalldTable {
			continue
		}
		msgs := c.pass(want[c.hook], s.audit)
		if len(msgs) == 0 || s.audit != nil && s.audit.Dry() {
			continue
		}
		changed = true
		if e := s.transact(msgs); e != nil {
			errs = append(errs, fmt.Sprintf("chain %s: %v", c, e))
		}
	}
	if errs != nil {
		return changed, fmt.Errorf("allow container traffic in the host firewall: %s", strings.Join(errs, "; "))
	}
	return changed, nil
}

func passRule(key expr.MetaKey, device string) Rule {
	// Register 1 and these expressions are what iptables writes by itself, so that it still understands its chain.
	return v4.rule(exprs(&expr.Meta{Key: key, Register: 1}, cmp(expr.CmpOpEq, 1, ifnameData(device))), accept)
}

// portRule keeps to register 1 for the same reason as passRule.
func portRule(port uint16) Rule {
	isTCP := exprs(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, cmp(expr.CmpOpEq, 1, []byte{unix.IPPROTO_TCP}))
	toPort := exprs(&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: 1}, cmp(expr.CmpOpEq, 1, be16(port)))
	return v4.rule(isTCP, toPort, accept)
}

// place returns the index of the rule before which one of ours must stand, or -1 if the chain's end will do. It also tells whether the
// chain needs our rule at all.
func (c *foreignChain) place(what string) (before int, needed bool) {
	before = slices.IndexFunc(c.rules, func(r foreignRule) bool { return r.terminal || r.refuses && what == tunnelOutput })
	return before, before >= 0 || c.policyDrop
}

// pass lists what makes a chain as it should be.
func (c *foreignChain) pass(want map[string]Rule, a *link.Audit) (msgs []link.Message) {
	there := map[string]bool{}
	for i, r := range c.rules {
		if r.ours == "" {
			continue
		}
		_, wanted := want[r.ours]
		before, needed := c.place(r.ours)
		inPlace := needed && (before < 0 || i < before)
		if wanted && inPlace && !there[r.ours] {
			there[r.ours] = true
			continue
		}
		if a != nil {
			a.Add("firewall rule", c.String()+" "+r.ours, "surplus")
		}
		msgs = append(msgs, message(unix.NFT_MSG_DELRULE, 0, c.family, func(at *link.Attrs) {
			at.Str(unix.NFTA_RULE_TABLE, c.table)
			at.Str(unix.NFTA_RULE_CHAIN, c.name)
			at.Bytes(unix.NFTA_RULE_HANDLE, binary.BigEndian.AppendUint64(nil, r.handle))
		}))
	}
	for _, what := range slices.Sorted(maps.Keys(want)) {
		before, needed := c.place(what)
		if there[what] || !needed {
			continue
		}
		if a != nil {
			a.Add("firewall rule", c.String()+" "+what, "missing")
		}
		msgs = append(msgs, c.newRule(what, want[what], before))
	}
	return msgs
}

// newRule adds a rule before the end-th one, or behind all.
func (c *foreignChain) newRule(what string, r Rule, end int) link.Message {
	flags := uint16(unix.NLM_F_CREATE | unix.NLM_F_APPEND)
	if end >= 0 {
		flags = unix.NLM_F_CREATE // goes before the position
	}
	return message(unix.NFT_MSG_NEWRULE, flags, c.family, func(a *link.Attrs) {
		a.Str(unix.NFTA_RULE_TABLE, c.table)
		a.Str(unix.NFTA_RULE_CHAIN, c.name)
		if end >= 0 {
			a.Bytes(unix.NFTA_RULE_POSITION, binary.BigEndian.AppendUint64(nil, c.rules[end].handle))
		}
		a.Nest(unix.NFTA_RULE_EXPRESSIONS, nil, func(l *link.Attrs) {
			for _, e := range r.exprs {
				l.Bytes(unix.NFTA_LIST_ELEM|unix.NLA_F_NESTED, e)
			}
		})
		comment := passComment + what + "\x00"
		a.Bytes(unix.NFTA_RULE_USERDATA, append([]byte{udataComment, byte(len(comment))}, comment...))
	})
}

// foreignChains lists base chains of others at the hooks for input, output and forwarding, with their rules.
func (s *Syncer) foreignChains() ([]*foreignChain, error) {
	var out []*foreignChain
	err := s.sock.Dump(message(unix.NFT_MSG_GETCHAIN, 0, unix.NFPROTO_UNSPEC, func(*link.Attrs) {}), func(_ uint16, b []byte) error {
		table, chain := parseChain(b)
		c := &foreignChain{family: b[0], table: table, name: chain.Name, hook: chain.Hook, policyDrop: chain.drops}
		ip := c.family == unix.NFPROTO_IPV4 || c.family == unix.NFPROTO_IPV6 || c.family == unix.NFPROTO_INET
		filters := c.hook == unix.NF_INET_FORWARD || c.hook == unix.NF_INET_LOCAL_IN || c.hook == unix.NF_INET_LOCAL_OUT
		if chain.Type == "filter" && ip && filters && !strings.HasPrefix(c.table, ownTables) {
			out = append(out, c)
		}
		return nil
	})
	for _, c := range out {
		if err == nil {
			err = s.foreignRules(c)
		}
	}
	return out, err
}

func (s *Syncer) foreignRules(c *foreignChain) error {
	req := message(unix.NFT_MSG_GETRULE, 0, c.family, func(a *link.Attrs) {
		a.Str(unix.NFTA_RULE_TABLE, c.table)
		a.Str(unix.NFTA_RULE_CHAIN, c.name)
	})
	return s.sock.Dump(req, func(_ uint16, b []byte) error {
		r := foreignRule{}
		var table, chain, comment string
		for typ, v := range link.Parse(b[4:]) {
			switch typ {
			case unix.NFTA_RULE_TABLE:
				table = cString(v)
			case unix.NFTA_RULE_CHAIN:
				chain = cString(v)
			case unix.NFTA_RULE_HANDLE:
				if len(v) == 8 {
					r.handle = binary.BigEndian.Uint64(v)
				}
			case unix.NFTA_RULE_USERDATA:
				if len(v) > 2 && v[0] == udataComment {
					comment = cString(v[2:])
				}
			case unix.NFTA_RULE_EXPRESSIONS:
				r.terminal = terminal(v)
				r.refuses = refuses(v)
				if text := iptablesComment(v); text != "" {
					comment = text
				}
			}
		}
		if what, ours := strings.CutPrefix(comment, passComment); ours {
			r.ours = what
		}
		if table == c.table && chain == c.name {
			c.rules = append(c.rules, r)
		}
		return nil
	})
}

// terminal tells that a rule drops or rejects every packet: it has no condition.
func terminal(list []byte) bool {
	ends := false
	for _, e := range link.Parse(list) {
		data := link.Attribute(e, unix.NFTA_EXPR_DATA)
		switch cString(link.Attribute(e, unix.NFTA_EXPR_NAME)) {
		case "counter", "log":
		case "reject":
			ends = true
		case "immediate":
			ends = ends || hasVerdict(data, expr.VerdictDrop)
		case "target": // of iptables
			ends = ends || cString(link.Attribute(data, unix.NFTA_TARGET_NAME)) == "REJECT"
		default:
			return false
		}
	}
	return ends
}

// refuses tells that a rule drops or rejects what it matches, or hands it to another chain.
func refuses(list []byte) bool {
	for _, e := range link.Parse(list) {
		data := link.Attribute(e, unix.NFTA_EXPR_DATA)
		switch cString(link.Attribute(e, unix.NFTA_EXPR_NAME)) {
		case "reject":
			return true
		case "immediate":
			if hasVerdict(data, expr.VerdictDrop, expr.VerdictJump, expr.VerdictGoto) {
				return true
			}
		case "target":
			return cString(link.Attribute(data, unix.NFTA_TARGET_NAME)) == "REJECT"
		}
	}
	return false
}

// iptablesComment returns a rule's "-m comment". Our comments come back in that form from iptables-save and iptables-restore.
func iptablesComment(list []byte) string {
	for _, e := range link.Parse(list) {
		data := link.Attribute(e, unix.NFTA_EXPR_DATA)
		if cString(link.Attribute(e, unix.NFTA_EXPR_NAME)) == "match" && cString(link.Attribute(data, unix.NFTA_MATCH_NAME)) == "comment" {
			return unix.ByteSliceToString(link.Attribute(data, unix.NFTA_MATCH_INFO))
		}
	}
	return ""
}

// hasVerdict tells that an immediate value is one of these verdicts.
func hasVerdict(data []byte, kinds ...expr.VerdictKind) bool {
	verdict := link.Attribute(link.Attribute(data, unix.NFTA_IMMEDIATE_DATA), unix.NFTA_DATA_VERDICT)
	code := link.Attribute(verdict, unix.NFTA_VERDICT_CODE)
	return code != nil && slices.Contains(kinds, expr.VerdictKind(int32(be32(code))))
}
