package networking

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"skein/agent/engine/localnet"
	"skein/agent/engine/record"
	"skein/agent/engine/spec"
	"skein/overlay"
	"skein/runtime/errkind"
)

// FilesDir is where the container's hosts, hostname and resolv.conf are: with the container whose network it shares.
func (nw *Service) FilesDir(r record.Container) string {
	if o, err := nw.sharesNetwork(r); err == nil && o != nil {
		return nw.FilesDir(o.Record()) // ends: a container can only join one that was created before
	}
	return nw.cfg.Containers.Dir(r.ID)
}

// hostsHead begins every container's hosts file.
const hostsHead = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\nfe00::\tip6-localnet\nff00::\tip6-mcastprefix\nff02::1\tip6-allnodes\nff02::2\tip6-allrouters\n"

// WriteFiles writes hosts, hostname and resolv.conf, which are bound into the container.
func (nw *Service) WriteFiles(r record.Container) error {
	if o, err := nw.sharesNetwork(r); o != nil || err != nil {
		return err // the other container's are bound
	}
	files, err := nw.networkFiles(r)
	if err != nil {
		return err
	}
	for f, b := range files {
		if err := nw.writeNetworkFile(r, f, b); err != nil {
			return err
		}
	}
	return nil
}

// writeNetworkFile writes in place, not by rename: a running container's bind must see it. 0644: the container's users read it.
func (nw *Service) writeNetworkFile(r record.Container, name string, b []byte) error {
	return os.WriteFile(filepath.Join(nw.cfg.Containers.Dir(r.ID), name), b, 0o644)
}

// refreshNetworkFiles follows a change of networks in those files of a running container that it did not change itself.
func (nw *Service) refreshNetworkFiles(old, next record.Container) error {
	before, err := nw.networkFiles(old)
	if err != nil {
		return err
	}
	after, err := nw.networkFiles(next)
	if err != nil {
		return err
	}
	for f, b := range after {
		now, err := os.ReadFile(filepath.Join(nw.cfg.Containers.Dir(old.ID), f))
		if err != nil {
			return err
		}
		if !bytes.Equal(now, before[f]) {
			continue
		}
		if err := nw.writeNetworkFile(old, f, b); err != nil {
			return err
		}
	}
	return nil
}

func (nw *Service) networkFiles(r record.Container) (map[string][]byte, error) {
	var hosts bytes.Buffer
	if r.HostConfig.NetworkMode == "host" {
		host, err := os.ReadFile("/etc/hosts")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		hosts.Write(host)
	} else {
		hosts.WriteString(hostsHead)
	}
	for _, h := range r.HostConfig.ExtraHosts {
		name, addr, ok := strings.Cut(h, ":")
		if !ok {
			return nil, errkind.Invalid("invalid extra host %q: want name:address", h)
		}
		addr = spec.Unbracket(addr)
		if addr == "host-gateway" {
			if l, err := nw.cfg.Local.Find(localnet.DefaultBridge); err == nil {
				addr = l.Gateway4().String()
			}
		}
		fmt.Fprintf(&hosts, "%s\t%s\n", addr, name)
	}
	hosts.WriteString(nw.linkLines(r))
	name := r.Config.Hostname
	if r.Config.Domainname != "" {
		name += "." + r.Config.Domainname + "\t" + r.Config.Hostname
	}
	if short, _, dotted := strings.Cut(r.Config.Hostname, "."); dotted {
		name += " " + short
	}
	for _, a := range sandboxAddrs(r.Sandbox) {
		fmt.Fprintf(&hosts, "%s\t%s\n", a, name)
	}
	return map[string][]byte{"hosts": hosts.Bytes(), "hostname": []byte(r.Config.Hostname + "\n"), "resolv.conf": localnet.ResolvConf(r)}, nil
}

func sandboxAddrs(s overlay.Sandbox) []netip.Addr {
	var out []netip.Addr
	for _, l := range s.Legs {
		out = append(out, l.Addr4.Addr())
		if l.Addr6.IsValid() {
			out = append(out, l.Addr6.Addr())
		}
	}
	for _, b := range s.Bridges {
		for _, p := range []netip.Prefix{b.Addr4, b.Addr6} {
			if p.IsValid() {
				out = append(out, p.Addr())
			}
		}
	}
	if len(out) == 0 && s.Gateway4.IsValid() {
		out = append(out, s.Gateway4)
	}
	return out
}
