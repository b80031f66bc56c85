package link

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// An audit reads the settings of devices by netlink: a lookup of a whole path below /proc/sys/net walks the entries of all namespaces.

// confIndex is the place of a setting among those that the kernel lists with a device.
var confIndex = map[[2]string]int{
	{"ipv4", "proxy_arp"}: int(ProxyARP) - 1, {"ipv4", "send_redirects"}: int(SendRedirects) - 1, {"ipv4", "rp_filter"}: int(RPFilter) - 1,
	{"ipv4", "route_localnet"}: int(RouteLocalnet) - 1, {"ipv6", "accept_ra"}: 3, {"ipv6", "disable_ipv6"}: 26,
}

// DeviceSysctl is NS.Sysctl for settings of the device with the index. An audit compares them by netlink, and opens only the files of
// those that differ.
func (c *Conn) DeviceSysctl(device int, kv map[string]string) error {
	if w := c.watch.Load(); w != nil {
		kv = maps.Clone(kv)
		maps.DeleteFunc(kv, func(key, want string) bool {
			key = strings.TrimSuffix(key, "?")
			if w.setting(c, device, key) != want {
				return false
			}
			if !announced(key, want) {
				w.audit.remember(c.NS, key, want)
			}
			return true
		})
	}
	if len(kv) == 0 {
		return nil
	}
	return c.NS.Sysctl(kv)
}

// announced reports whether a Monitor hears when a device's setting loses its value. Turning IPv6 off deletes the device's routes.
func announced(key, value string) bool {
	name := path.Base(key)
	return name == "rp_filter" || name == "proxy_arp" || name == "disable_ipv6" && value == "0"
}

// setting returns the value of a key like "ipv4/conf/eth0/rp_filter", or nothing if netlink does not show it.
func (w *watch) setting(c *Conn, device int, key string) string {
	family, _, _ := strings.Cut(key, "/")
	name := path.Base(key)
	if family == "ipv4" && name == "proxy_delay" {
		if w.proxyDelays == nil {
			w.proxyDelays, _ = c.proxyDelays() // after an error the files are read
		}
		if ms, ok := w.proxyDelays[device]; ok {
			return strconv.FormatUint((ms+9)/10, 10)
		}
		return ""
	}
	i, known := confIndex[[2]string{family, name}]
	links, _ := w.links(c)
	for _, l := range links[strconv.Itoa(device)] {
		conf, conf6 := deviceConf(l.attrs[unix.IFLA_AF_SPEC])
		if family == "ipv6" {
			conf = conf6
		}
		if known && len(conf) >= 4*(i+1) {
			return strconv.Itoa(int(int32(u32(conf[4*i:]))))
		}
	}
	return ""
}

// deviceConf finds the arrays of settings in a device's IFLA_AF_SPEC.
func deviceConf(spec []byte) (v4, v6 []byte) {
	return Attribute(Attribute(spec, unix.AF_INET), inetConf), Attribute(Attribute(spec, unix.AF_INET6), unix.IFLA_INET6_CONF)
}

// proxyDelays returns what SetProxyDelay changes, in milliseconds by device.
func (c *Conn) proxyDelays() (map[int]uint64, error) {
	out := map[int]uint64{}
	header := []byte{unix.AF_INET, 0, 0, 0}
	err := c.Dump(Message{Type: unix.RTM_GETNEIGHTBL, Body: header}, func(_ uint16, b []byte) error {
		parms := Attribute(b[min(len(b), len(header)):], neighTableParms)
		if delay := Attribute(parms, neighParmsProxy); len(delay) == 8 {
			out[int(u32(Attribute(parms, neighParmsDevice)))] = binary.NativeEndian.Uint64(delay)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list settings of neighbour tables: %w", err)
	}
	return out, nil
}

// readSysctl reads a file inside the namespace. An audit remembers the value.
func (n *NS) readSysctl(key string) (string, error) {
	v, err := readFile("/proc/sys/net/" + key)
	if a := n.watch.Load(); a != nil {
		a.remember(n, key, v)
	}
	return v, err
}

func (a *Audit) remember(n *NS, key, value string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sysctls[n] == nil {
		a.sysctls[n] = map[string]string{}
	}
	a.sysctls[n][key] = value
}

// readFile reads a short file under /proc in one call, without the space around its content.
func readFile(file string) (string, error) {
	fd, err := unix.Open(file, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	defer unix.Close(fd)
	return readValue(fd)
}

func readValue(fd int) (string, error) {
	var b [256]byte
	n, err := unix.Pread(fd, b[:], 0)
	return string(bytes.TrimSpace(b[:max(n, 0)])), err
}
