package host

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"skein/overlay/ident"
	"skein/runtime/atomicfile"
)

const (
	forwarding4 = "ipv4/ip_forward"
	forwarding6 = "ipv6/conf/all/forwarding"
	reversePath = "/rp_filter"
	acceptRA    = "accept_ra"
)

// Settings changes kernel settings that do not belong to Skein's devices. It first saves the original values in a file, so that a later
// daemon can restore them. Not safe for concurrent use.
type Settings struct {
	host     *Host
	file     string
	log      *slog.Logger
	rpWarned bool
}

// NewSettings returns Settings that save original values in file.
func NewSettings(h *Host, file string, log *slog.Logger) *Settings {
	return &Settings{host: h, file: file, log: log}
}

// Forward4 turns IPv4 forwarding on.
func (s *Settings) Forward4() error { return s.change(map[string]string{forwarding4: "1"}) }

// Forward6 turns IPv6 forwarding on. A node that forwards ignores router advertisements and drops their routes unless accept_ra is 2,
// so devices that accept them get that value first. A node that forwards already is left alone.
func (s *Settings) Forward6() error {
	on, err := s.host.NS.ReadSysctl(forwarding6)
	if err != nil || on != "0" {
		return err
	}
	links, err := s.host.Conn.Links()
	if err != nil {
		return err
	}
	was, set := map[string]string{forwarding6: on}, map[string]string{}
	for name := range links {
		was["ipv6/conf/"+name+"/"+acceptRA] = ""
	}
	was["ipv6/conf/default/"+acceptRA] = ""
	for key, v := range was {
		if v != "" {
			continue
		}
		delete(was, key)
		if v, err := s.host.NS.ReadSysctl(key); err == nil && v == "1" {
			was[key], set[key+"?"] = v, "2"
		}
	}
	if !s.host.dryRun() {
		if err := s.save(was); err != nil {
			return err
		}
	}
	if err := s.host.NS.Sysctl(set); err != nil {
		return err
	}
	return s.host.NS.Sysctl(map[string]string{forwarding6: "1"})
}

// RelaxReversePath moves the value of conf.all.rp_filter to the foreign devices, where it means the same. The kernel uses the greater of
// the two values, and clients' packets arrive on the mesh device although the route back to them uses another.
func (s *Settings) RelaxReversePath() error {
	all, err := s.host.NS.ReadSysctl("ipv4/conf/all/rp_filter")
	if err != nil || all == "0" {
		return err
	}
	links, err := s.host.Conn.Links()
	if err != nil {
		return err
	}
	set := map[string]string{"ipv4/conf/default/rp_filter": all}
	for name := range links {
		if name == ident.MeshDevice || strings.HasPrefix(name, ident.GatewayPrefix) {
			continue
		}
		own, err := s.host.NS.ReadSysctl("ipv4/conf/" + name + "/rp_filter")
		if err == nil && own < all { // one digit each
			set["ipv4/conf/"+name+"/rp_filter?"] = all
		}
	}
	if !s.rpWarned {
		s.rpWarned = true
		s.log.Warn("moved net.ipv4.conf.all.rp_filter to the individual devices, because it would drop client traffic on the mesh device", "value", all)
	}
	if err := s.change(set); err != nil {
		return err
	}
	return s.change(map[string]string{"ipv4/conf/all/rp_filter": "0"})
}

// Restore4 undoes RelaxReversePath, and Forward4 unless keepForwarding is set.
func (s *Settings) Restore4(keepForwarding bool) error {
	return s.restore(func(key string) bool {
		return strings.HasSuffix(key, reversePath) || key == forwarding4 && !keepForwarding
	})
}

// Restore6 undoes Forward6.
func (s *Settings) Restore6() error {
	was, err := s.saved()
	if err != nil || len(was) == 0 {
		return err
	}
	if v, ok := was[forwarding6]; ok { // first, or the routers' routes would go
		if err := s.host.NS.Sysctl(map[string]string{forwarding6: v}); err != nil {
			return err
		}
	}
	return s.restore(func(key string) bool { return strings.HasPrefix(key, "ipv6/") })
}

// change saves the present values and writes the new ones.
func (s *Settings) change(set map[string]string) error {
	was := map[string]string{}
	for k, v := range set {
		key := strings.TrimSuffix(k, "?")
		if is, err := s.host.NS.ReadSysctl(key); err == nil && is != v {
			was[key] = is
		}
	}
	if len(was) > 0 && !s.host.dryRun() {
		if err := s.save(was); err != nil {
			return err
		}
	}
	return s.host.NS.Sysctl(set)
}

// restore writes back the saved values whose keys match. It skips devices that are gone.
func (s *Settings) restore(match func(key string) bool) error {
	was, err := s.saved()
	if err != nil || len(was) == 0 {
		return err
	}
	set := map[string]string{}
	for k, v := range was {
		if match(k) {
			set[k+"?"] = v
			delete(was, k)
		}
	}
	if len(set) == 0 {
		return nil
	}
	if err := s.host.NS.Sysctl(set); err != nil {
		return err
	}
	if len(was) > 0 {
		return s.write(was)
	}
	if err := os.Remove(s.file); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// save adds to the file what is not there yet: the first value is the host's.
func (s *Settings) save(was map[string]string) error {
	all, err := s.saved()
	if err != nil {
		return err
	}
	for k, v := range was {
		if _, ok := all[k]; !ok {
			all[k] = v
		}
	}
	return s.write(all)
}

func (s *Settings) write(all map[string]string) error {
	b, err := json.Marshal(all)
	if err != nil {
		return err
	}
	if err := atomicfile.WriteVolatile(s.file, b, 0o600); err != nil {
		return fmt.Errorf("save the node's original kernel settings: %w", err)
	}
	return nil
}

func (s *Settings) saved() (map[string]string, error) {
	all := map[string]string{}
	b, err := os.ReadFile(s.file)
	if errors.Is(err, os.ErrNotExist) {
		return all, nil
	}
	if err == nil && json.Unmarshal(b, &all) != nil { // damaged by a crash: start again
		return map[string]string{}, nil
	}
	return all, err
}
