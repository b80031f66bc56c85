package nft

import (
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

// ForeignGeneration returns a number that changes when anybody but this Syncer changes nftables in the namespace.
func (s *Syncer) ForeignGeneration() (uint32, error) {
	_, b, err := s.sock.Get(message(unix.NFT_MSG_GETGEN, 0, unix.NFPROTO_UNSPEC, func(*link.Attrs) {}))
	if id := link.Attribute(b[min(4, len(b)):], unix.NFTA_GEN_ID); id != nil {
		return be32(id) - s.commits.Load(), nil
	}
	return 0, errors.Join(errors.New("the kernel names no generation of nftables"), err)
}

// Exists tells whether the kernel has a table of this name.
func (s *Syncer) Exists(t *Table) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.exists(t)
}

func (s *Syncer) exists(t *Table) (bool, error) {
	get := message(unix.NFT_MSG_GETTABLE, 0, t.Family, func(a *link.Attrs) { a.Str(unix.NFTA_TABLE_NAME, t.Name) })
	_, _, err := s.sock.Get(get)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	return err == nil, err
}

// dump reads the kernel's table named by want; nil when there is none. Rules come back as their digests only.
func (s *Syncer) dump(want *Table) (*Table, error) {
	t := &Table{Family: want.Family, Name: want.Name}
	get := message(unix.NFT_MSG_GETTABLE, 0, t.Family, func(a *link.Attrs) { a.Str(unix.NFTA_TABLE_NAME, t.Name) })
	_, b, err := s.sock.Get(get)
	if errors.Is(err, unix.ENOENT) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	t.flags = be32(link.Attribute(b[min(4, len(b)):], unix.NFTA_TABLE_FLAGS))
	if err := s.dumpChains(t); err != nil {
		return nil, err
	}
	if err := s.dumpRules(t); err != nil {
		return nil, err
	}
	if err := s.dumpSets(t); err != nil {
		return nil, err
	}
	if !sameShape(want, t) { // it will be replaced whatever its elements
		return t, nil
	}
	for _, set := range t.Sets {
		if want.Set(set.Name).ledger {
			continue
		}
		elems, err := s.dumpElements(t, set)
		if err != nil {
			return nil, err
		}
		set.elems = elems
	}
	return t, nil
}

func (s *Syncer) dumpChains(t *Table) error {
	req := message(unix.NFT_MSG_GETCHAIN, 0, t.Family, func(*link.Attrs) {})
	return s.sock.Dump(req, func(_ uint16, b []byte) error {
		table, c := parseChain(b)
		if table == t.Name {
			t.Chains = append(t.Chains, c)
		}
		return nil
	})
}

// parseChain reads a chain, without its rules, and the name of its table.
func parseChain(b []byte) (table string, c *Chain) {
	c = &Chain{}
	for typ, v := range link.Parse(b[4:]) {
		switch typ {
		case unix.NFTA_CHAIN_TABLE:
			table = cString(v)
		case unix.NFTA_CHAIN_NAME:
			c.Name = cString(v)
		case unix.NFTA_CHAIN_TYPE:
			c.Type = cString(v)
		case unix.NFTA_CHAIN_POLICY:
			c.drops = be32(v) != policyAccept
		case unix.NFTA_CHAIN_HOOK:
			c.Hook = be32(link.Attribute(v, unix.NFTA_HOOK_HOOKNUM))
			c.Priority = int32(be32(link.Attribute(v, unix.NFTA_HOOK_PRIORITY)))
		}
	}
	return table, c
}

func (s *Syncer) dumpRules(t *Table) error {
	chains := map[string]*Chain{}
	for _, c := range t.Chains {
		chains[c.Name] = c
	}
	req := message(unix.NFT_MSG_GETRULE, 0, t.Family, func(a *link.Attrs) { a.Str(unix.NFTA_RULE_TABLE, t.Name) })
	return s.sock.Dump(req, func(_ uint16, b []byte) error {
		var table, chain, digest string
		for typ, v := range link.Parse(b[4:]) {
			switch typ {
			case unix.NFTA_RULE_TABLE:
				table = cString(v)
			case unix.NFTA_RULE_CHAIN:
				chain = cString(v)
			case unix.NFTA_RULE_USERDATA:
				if len(v) > 2 && v[0] == udataComment {
					digest = cString(v[2:])
				}
			}
		}
		if c := chains[chain]; c != nil && table == t.Name {
			c.Rules = append(c.Rules, Rule{known: digest})
		}
		return nil
	})
}

func (s *Syncer) dumpSets(t *Table) error {
	req := message(unix.NFT_MSG_GETSET, 0, t.Family, func(a *link.Attrs) { a.Str(unix.NFTA_SET_TABLE, t.Name) })
	return s.sock.Dump(req, func(_ uint16, b []byte) error {
		set := &Set{}
		table := ""
		for typ, v := range link.Parse(b[4:]) {
			switch typ {
			case unix.NFTA_SET_TABLE:
				table = cString(v)
			case unix.NFTA_SET_NAME:
				set.Name = cString(v)
			case unix.NFTA_SET_KEY_LEN:
				set.Key = []Type{{Size: int(be32(v))}}
			case unix.NFTA_SET_TIMEOUT:
				set.lifetime = time.Duration(binary.BigEndian.Uint64(v)) * time.Millisecond
			case unix.NFTA_SET_DATA_TYPE:
				set.Verdicts = be32(v) == verdictType
			case unix.NFTA_SET_DATA_LEN:
				if n := int(be32(v)); n > 0 {
					set.Value = []Type{{Size: n}}
				}
			}
		}
		if set.Verdicts {
			set.Value = nil
		}
		if table == t.Name && !strings.HasPrefix(set.Name, "__") {
			t.Sets = append(t.Sets, set)
		}
		return nil
	})
}

// elementDumpTries bounds how often a set is read. One that packets keep changing may never be read in one piece.
const elementDumpTries = 10

// dumpElements reads a set again if the kernel has reordered it meanwhile.
//
// After a large change, the kernel resizes a set's hash table in the background. A dump of several messages resumes by position, so it then
// misses some elements and has others twice, without being marked as interrupted.
func (s *Syncer) dumpElements(t *Table, set *Set) (elements map[string]string, err error) {
	for range elementDumpTries {
		var listed int
		elements, listed, err = s.listElements(t, set)
		if err != nil || listed == len(elements) {
			break
		}
	}
	return elements, err
}

// listElements also returns how many elements the kernel has listed, counting repeats.
func (s *Syncer) listElements(t *Table, set *Set) (elements map[string]string, listed int, err error) {
	elements = map[string]string{}
	req := message(unix.NFT_MSG_GETSETELEM, 0, t.Family, func(a *link.Attrs) {
		a.Str(unix.NFTA_SET_ELEM_LIST_TABLE, t.Name)
		a.Str(unix.NFTA_SET_ELEM_LIST_SET, set.Name)
	})

	err = s.sock.Dump(req, func(_ uint16, b []byte) error {
		for _, e := range link.Parse(link.Attribute(b[4:], unix.NFTA_SET_ELEM_LIST_ELEMENTS)) {
			k, val := parseElement(e)
			elements[k] = val
			listed++
		}
		return nil
	})
	return elements, listed, err
}

func parseElement(b []byte) (key, value string) {
	key = string(link.Attribute(link.Attribute(b, unix.NFTA_SET_ELEM_KEY), unix.NFTA_DATA_VALUE))
	data := link.Attribute(b, unix.NFTA_SET_ELEM_DATA)
	if verdict := link.Attribute(data, unix.NFTA_DATA_VERDICT); verdict != nil {
		return key, cString(link.Attribute(verdict, unix.NFTA_VERDICT_CHAIN))
	}
	return key, string(link.Attribute(data, unix.NFTA_DATA_VALUE))
}

func be32(b []byte) uint32 {
	if len(b) < 4 {
		return 0
	}
	return binary.BigEndian.Uint32(b)
}

func cString(b []byte) string { return unix.ByteSliceToString(b) }
