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

// trust has firewalld put the devices into the zone that accepts everything, and take out those that are gone. Its zones reject a packet before
// a rule of ours could accept it. Only its runtime configuration is changed, and a device stays in the zone that an admin gave it.
func (h *Host) trust(devices, gone []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), firewalldWait)
	defer cancel()
	bus, err := dbus.ConnectSystemBus(dbus.WithContext(ctx))
	if err != nil {
		return fmt.Errorf("connect to D-Bus: %w", err)
	}
	defer bus.Close()
	call := func(method string, args ...any) *dbus.Call {
		return bus.Object(firewalldName, "/org/fedoraproject/FirewallD1").CallWithContext(ctx, firewalldName+".zone."+method, dbus.FlagNoAutoStart, args...)
	}
	var zones map[string]map[string][]string
	if err := call("getActiveZones").Store(&zones); err != nil {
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
			err = errors.Join(err, call(method, firewalldZone, strings.Replace(device, "*", "+", 1)).Err)
		}
	}
	return err
}
