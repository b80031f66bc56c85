package host

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"skein/overlay/ident"
	"skein/overlay/nft"
)

// Firewall gets container traffic through foreign firewalls that drop forwarded packets by default. Not safe for concurrent use.
type Firewall struct {
	host        *Host
	log         *slog.Logger
	port        uint16   // see SetPort
	passed      []string // devices that have accept rules; nil: unknown
	trusted     []string // devices that firewalld was told of
	legacyDrops []string // legacy firewalls that were logged already
}

// NewFirewall returns a Firewall that has not read the kernel yet.
func NewFirewall(h *Host, log *slog.Logger) *Firewall { return &Firewall{host: h, log: log} }

// SetPort names the TCP port that the next full Pass opens to everybody. 0 is none.
func (w *Firewall) SetPort(port uint16) { w.port = port }

// Pass makes the firewalls accept exactly these devices, those in local for the node's own packets. Without full it does nothing if they are the same, in the same order.
// Legacy firewalls (ip_tables without nftables) are reported, not changed.
func (w *Firewall) Pass(forwarded, local []string, full bool) error {
	devices := slices.Concat(forwarded, local)
	if !full && slices.Equal(devices, w.passed) {
		return nil
	}
	first := len(w.passed) == 0
	changed, err := w.host.NFT.Pass(nft.Passage{Forwarded: forwarded, Local: local, Port: w.port})
	if err = errors.Join(err, w.passFirewalld(devices)); err != nil {
		w.passed = nil
		return err
	}
	w.passed = devices
	switch {
	case changed && len(devices) > 0:
		w.log.Warn("host firewall drops packets; updated the rules that accept Skein's traffic", "devices", devices, "port", w.port)
	case changed:
		w.log.Info("removed the rules for container traffic from the host firewall")
	}
	if len(devices) == 0 || !full && !first {
		return nil
	}
	return w.reportLegacy()
}

// passFirewalld asks firewalld only if its table is in this namespace: D-Bus may lead to that of another.
func (w *Firewall) passFirewalld(devices []string) error {
	if runs, err := w.host.NFT.HasFirewalld(); !runs {
		return err
	}
	gone := slices.DeleteFunc(slices.Clone(w.trusted), func(d string) bool { return slices.Contains(devices, d) })
	if err := withFirewalld(func(call firewalldCall) error { return w.host.trust(call, devices, gone) }); err != nil {
		return fmt.Errorf(`firewalld: %w: add the devices %s to its zone %s`, err, strings.Join(devices, ", "), firewalldZone)
	}
	if !w.host.dryRun() {
		w.trusted = devices
	}
	if err := withFirewalld(func(call firewalldCall) error { return w.host.openPort(call, w.port) }); err != nil {
		return fmt.Errorf("firewalld: update the rule for the API's port: %w", err)
	}
	return nil
}

// Assume says that an earlier daemon may have passed these devices.
func (w *Firewall) Assume(devices ...string) { w.trusted = slices.Concat(w.trusted, devices) }

// reportLegacy reports legacy firewalls that drop container traffic.
func (w *Firewall) reportLegacy() error {
	var found []string
	err := w.host.NS.Do(func() error {
		for _, f := range oldFamilies() {
			drops, err := f.dropsForward()
			if err != nil {
				return fmt.Errorf("read table filter of %s: %w", f.program, err)
			}
			if drops {
				found = append(found, f.program)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, program := range found {
		w.host.NFT.Note("firewall rule", program+" filter FORWARD", fmt.Sprintf("its policy drops container traffic, and Skein does not change legacy tables: run \"%s -I FORWARD -i '%s+' -j ACCEPT\" and the same with -o, also for %s and bridges",
			program, ident.GatewayPrefix, ident.MeshDevice))
		if !slices.Contains(w.legacyDrops, program) {
			w.log.Warn("legacy host firewall drops container traffic; add rules that accept these devices", "table", program+" filter FORWARD", "policy", "DROP", "devices", w.passed)
		}
	}
	w.legacyDrops = found
	return nil
}
