package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	firewalldName = "org.fedoraproject.FirewallD1"
	firewalldZone = "trusted"
	firewalldWait = 5 * time.Second // it answers nothing while it reloads
)

// firewalldCall calls a method of firewalld, such as "zone.addInterface".
type firewalldCall func(method string, args ...any) *dbus.Call

func withFirewalld(use func(firewalldCall) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), firewalldWait)
	defer cancel()
	bus, err := dbus.ConnectSystemBus(dbus.WithContext(ctx))
	if err != nil {
		return fmt.Errorf("connect to D-Bus: %w", err)
	}
	defer bus.Close()
	return use(func(method string, args ...any) *dbus.Call {
		return bus.Object(firewalldName, "/org/fedoraproject/FirewallD1").CallWithContext(ctx, firewalldName+"."+method, dbus.FlagNoAutoStart, args...)
	})
}

// trust has firewalld put the devices into the zone that accepts everything, and take out those that are gone. Its zones reject a packet before
// a rule of ours could accept it. Only its runtime configuration is changed, and a device stays in the zone that an admin gave it.
func (h *Host) trust(call firewalldCall, devices, gone []string) (err error) {
	var zones map[string]map[string][]string
	if err := call("zone.getActiveZones").Store(&zones); err != nil {
		return err
	}
	zoneOf := map[string]string{}
	for zone, has := range zones {
		for _, device := range has["interfaces"] {
			zoneOf[strings.Replace(device, "+", "*", 1)] = zone
		}
	}
	for _, device := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(devices, gone)))) {
		method, state := "addInterface", "missing"
		if slices.Contains(gone, device) {
			method, state = "removeInterface", "surplus"
			if zoneOf[device] != firewalldZone {
				continue
			}
		} else if zoneOf[device] != "" {
			continue
		}
		h.NFT.Note("firewall rule", "firewalld zone "+firewalldZone+" "+device, state)
		if !h.dryRun() {
			err = errors.Join(err, call("zone."+method, firewalldZone, strings.Replace(device, "*", "+", 1)).Err)
		}
	}
	return err
}

// portRulePrefix begins our rich rule. Rich rules have no comments, so a later daemon knows it by its priority, which also puts it behind
// an admin's own rules.
const portRulePrefix = `rule priority="32376" port `

// openPort has the default zone and those of the host's devices accept a TCP port, and no other port by a rule of ours. 0 is none.
func (h *Host) openPort(call firewalldCall, port uint16) (err error) {
	var defaultZone string
	zones := map[string]map[string][]string{}
	if err := errors.Join(call("getDefaultZone").Store(&defaultZone), call("zone.getActiveZones").Store(&zones)); err != nil {
		return err
	}
	zones[defaultZone] = nil
	delete(zones, firewalldZone)
	ours := fmt.Sprintf(`%sport="%d" protocol="tcp" accept`, portRulePrefix, port)
	for zone, members := range zones {
		var rules []string
		if err := call("zone.getRichRules", zone).Store(&rules); err != nil {
			return err
		}
		change := func(method, state, rule string, more ...any) {
			h.NFT.Note("firewall rule", "firewalld zone "+zone+" "+rule, state)
			if !h.dryRun() {
				err = errors.Join(err, call(method, append([]any{zone, rule}, more...)...).Err)
			}
		}
		// A zone that has only sources is often a list of banned addresses.
		wanted := port != 0 && (zone == defaultZone || len(members["interfaces"]) > 0)
		for _, rule := range rules {
			if strings.HasPrefix(rule, portRulePrefix) && (rule != ours || !wanted) {
				change("zone.removeRichRule", "surplus", rule)
			}
		}
		if wanted && !slices.Contains(rules, ours) {
			const noTimeout = int32(0)
			change("zone.addRichRule", "missing", ours, noTimeout)
		}
	}
	return err
}
