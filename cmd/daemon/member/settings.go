package member

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"

	"skein/agent/statefile"
)

// settings is what rests on disk of how this node takes part.
type settings struct {
	Listen   string   // host:port
	RPCAddr  string   // host:port as others reach it
	Underlay string   // address of VXLAN packets
	Seeds    []string // managers to begin with
	// Flag is the daemon's --advertise-addr when the addresses were chosen.
	Flag string
	// Home is zero until the address of RPCAddr has been seen on a device.
	Home addressHome `json:",omitzero"`
}

// settingsFormat is that of settings on disk; see statefile.Decode.
const settingsFormat = 1

// settingsFor chooses this node's addresses: the request's words, then the daemon's flags.
func (m *Member) settingsFor(listen, advertise, dataPath string) (settings, error) {
	l, err := listenAddress(listen, m.cfg.ListenAddr)
	if err != nil {
		return settings{}, err
	}
	a, port, err := chooseAddress(cmp.Or(advertise, m.cfg.AdvertiseAddr), "--advertise-addr")
	if err != nil {
		return settings{}, err
	}
	dataPath = cmp.Or(dataPath, m.cfg.DataPathAddr)
	d := a
	if dataPath != "" {
		if d, _, err = chooseAddress(dataPath, "--data-path-addr"); err != nil {
			return settings{}, err
		}
	}
	if a.Is6() {
		l = dualStack(l)
	}
	if port == "" {
		_, port, _ = net.SplitHostPort(l) // checked by listenAddress
	}
	s := settings{Listen: l, RPCAddr: net.JoinHostPort(a.String(), port), Underlay: d.String(), Flag: m.cfg.AdvertiseAddr}
	s.Home = s.judge(0).home
	return s, nil
}

// moved gives a node that starts again the address that the daemon's --advertise-addr says by now. An address that was named at init or join
// stays for as long as the machine has it and the flag is the same.
func (m *Member) moved(s settings) (settings, error) {
	wish := m.cfg.AdvertiseAddr
	if wish == "" {
		return s, nil
	}
	now, port, err := chooseAddress(wish, "--advertise-addr")
	if err != nil { // a device may get its address later
		m.log.Warn("this node keeps the address that it advertised", "addr", s.RPCAddr, "err", err)
		return s, nil
	}
	was, err := netip.ParseAddrPort(s.RPCAddr)
	if err != nil || was.Addr().Unmap() == now.Unmap() && (port == "" || port == strconv.Itoa(int(was.Port()))) {
		return s, err
	}
	if s.Flag == wish && ownAddress(was.Addr()) {
		return s, nil
	}
	next, err := m.settingsFor("", "", "")
	if err != nil {
		return s, err
	}
	if port == "" { // it stays
		next.RPCAddr = netip.AddrPortFrom(now, was.Port()).String()
	}
	if l, err := netip.ParseAddrPort(s.Listen); err == nil && (l.Addr().IsUnspecified() || ownAddress(l.Addr())) {
		next.Listen = s.Listen
	}
	if under, err := netip.ParseAddr(s.Underlay); err == nil && m.cfg.DataPathAddr == "" && under != was.Addr() && ownAddress(under) {
		next.Underlay = s.Underlay
	}
	next.Seeds = s.Seeds
	m.log.Warn("this node has another address", "addr", next.RPCAddr, "was", s.RPCAddr)
	return next, m.saveSettings(next)
}

// ownAddress reports whether a device of this machine has the address.
func ownAddress(a netip.Addr) bool {
	all, err := machineAddresses()
	return err != nil || slices.ContainsFunc(all, func(own deviceAddr) bool { return own.addr == a.Unmap() })
}

// loadSettings reads them back. They were written before the identity, so a node with an identity has them.
func (m *Member) loadSettings() (settings, error) {
	fix := "restore the file, or " + m.files().advice()
	var s settings
	damage, err := statefile.Read(m.settingsFile(), func(b []byte) error {
		s = settings{Flag: m.cfg.AdvertiseAddr} // The first release did not note the flag, which then counts as unchanged.
		if err := statefile.Decode(b, settingsFormat, &s); err != nil {
			return err
		}
		return s.check()
	})
	if errors.Is(err, fs.ErrNotExist) {
		return s, fmt.Errorf("this node has a certificate but %s is missing: %s", m.settingsFile(), fix)
	}
	if newer, ok := errors.AsType[*statefile.NewerError](err); ok {
		return s, fmt.Errorf("cluster settings: %w", newer)
	}
	if err != nil {
		return s, fmt.Errorf("cluster settings: %w: %s", err, fix)
	}
	if damage != nil {
		m.log.Warn("using the previous version of the cluster settings", "reason", damage)
	}
	return s, nil
}

func (s settings) check() error {
	if _, err := netip.ParseAddrPort(s.Listen); err != nil {
		return fmt.Errorf("field Listen: %w", err)
	}
	if _, err := netip.ParseAddrPort(s.RPCAddr); err != nil {
		return fmt.Errorf("field RPCAddr: %w", err)
	}
	if _, err := netip.ParseAddr(s.Underlay); err != nil {
		return fmt.Errorf("field Underlay: %w", err)
	}
	return nil
}

// saveSettings replaces the file durably.
func (m *Member) saveSettings(s settings) (err error) {
	b, err := json.Marshal(struct {
		Format int
		settings
	}{settingsFormat, s})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return fmt.Errorf("cluster settings: %w", err)
	}
	if err := statefile.Write(m.settingsFile(), b); err != nil {
		return fmt.Errorf("cluster settings: %w", err)
	}
	return nil
}
