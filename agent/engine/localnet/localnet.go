// Package localnet keeps this node's own networks: bridge, macvlan and ipvlan networks with their file on disk, the addresses that containers have on
// them, and the ports of the node that containers publish.
//
// It decides and remembers; the overlay driver changes the kernel. An address or port has one holder from Allocate or Adopt until it is released. The
// package writes no container's record, starts nothing and knows neither the engine nor networks of the cluster: what it needs of other containers
// are their names, by a function.
package localnet

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/network"

	"maps"
	"slices"

	"skein/agent/engine/record"
	"skein/agent/statefile"
	"skein/overlay"
)

// Network is a single-host network.
type Network struct {
	ID         string
	Name       string
	Driver     string // bridge, macvlan, ipvlan, host, null
	Created    time.Time
	Pools      []pool `json:",omitempty"`
	NoIPv4     bool   `json:",omitempty"`
	IPv6       bool   `json:",omitempty"`
	Internal   bool
	Attachable bool   `json:",omitempty"`
	Device     string // of a bridge, or that carries a macvlan
	Options    map[string]string
	Labels     map[string]string
	// ConfigOnly networks are settings for others, which name them in ConfigFrom.
	ConfigOnly bool   `json:",omitempty"`
	ConfigFrom string `json:",omitempty"`
	// Subnet and Gateway are the pool of networks that were made before there could be several.
	Subnet  netip.Prefix `json:",omitzero"`
	Gateway netip.Addr   `json:",omitzero"`

	record []byte // as it is stored; a network never changes
}

// Driver is what the networks need of the overlay driver.
type Driver interface {
	SetBridges(ctx context.Context, bridges []overlay.Bridge) error
	AddBridge(overlay.Bridge) error
	RemoveBridge(ctx context.Context, id string) error
	HostRoutes() ([]netip.Prefix, error)
	PortFree(proto string, at netip.Addr, port uint16) error
	PortUnbound(proto string, at netip.Addr, port uint16) error
	SCTP() bool
}

// Config is what the networks are made of. All members are required.
type Config struct {
	Dir    string // has their file
	NodeID string // decides which IPv6 subnets are chosen
	Driver Driver
	Log    *slog.Logger
	// ContainerName returns what users call a container; empty: there is none. It must not call the networks.
	ContainerName func(id string) string
	// Changed is called when a network was created or destroyed, one change at a time. It must not change networks.
	Changed func(l *Network, action events.Action)
}

// Networks is the node's single-host networks with the addresses in use on them, and the ports of the node that containers have. Methods are
// safe for concurrent use.
type Networks struct {
	cfg    Config
	path   string
	writer statefile.Rewriter
	apply  sync.Mutex   // held over a change and its programming, so that an older list never replaces a newer one
	ula    netip.Prefix // of which IPv6 subnets are chosen
	mu     sync.Mutex
	byID   map[string]*Network
	sorted []*Network                       // by name
	ids    []string                         // sorted
	file   []byte                           // buffer of save
	used   map[string]map[netip.Addr]string // network id → address → container id
	held   map[string][]heldAddress         // container id → its entries of used
	last   map[lastKey]netip.Addr           // address given last
	ports  *portTable

	problem string // see Problem
}

// networkFormat is that of networks' records; see statefile.Decode.
const networkFormat = 1

// DefaultBridge is the network of containers that ask for none.
const DefaultBridge = "bridge"

const (
	defaultDevice  = "skein0"
	firstBridgeNet = 17 // 172.17.0.0/16, then up to 172.31
)

// Load reads the networks, or makes the predefined ones, whose bridge keeps clear of the node's routes. SetUp gives them to the driver.
func Load(cfg Config) (*Networks, error) {
	n := &Networks{cfg: cfg, path: filepath.Join(cfg.Dir, "networks.json"), byID: map[string]*Network{}, used: map[string]map[netip.Addr]string{},
		held: map[string][]heldAddress{}, last: map[lastKey]netip.Addr{}, ula: nodeULA(cfg.NodeID), ports: newPortTable()}
	n.writer.Path = n.path
	var list []*Network
	damage, err := statefile.Read(n.path, func(b []byte) error {
		list = nil
		return statefile.Decode(b, networkFormat, &list)
	})
	if newer, ok := errors.AsType[*statefile.NewerError](err); ok {
		return nil, fmt.Errorf("read local networks: %w", newer)
	}
	if damage != nil {
		cfg.Log.Warn("local networks file is damaged; using its previous version", "reason", damage)
	}
	if err == nil {
		for _, l := range list {
			if l.Subnet.IsValid() && len(l.Pools) == 0 {
				l.Pools = []pool{{Subnet: l.Subnet, Gateway: l.Gateway}}
			}
			l.Subnet, l.Gateway = netip.Prefix{}, netip.Addr{}
			n.insert(l)
		}
		return n, nil
	}
	if !errors.Is(err, fs.ErrNotExist) { // both versions are damaged
		kept := n.path + ".damaged"
		if rerr := os.Rename(n.path, kept); rerr != nil && !errors.Is(rerr, fs.ErrNotExist) {
			return nil, fmt.Errorf("read local networks: %w", errors.Join(err, rerr))
		}
		cfg.Log.Error("the user-defined local networks are lost: create them again", "reason", err, "kept", kept)
	}
	now := time.Now().UTC()
	for _, l := range []*Network{
		{Name: DefaultBridge, Driver: DriverBridge, Device: defaultDevice},
		{Name: "host", Driver: DriverHost},
		{Name: "none", Driver: DriverNull},
	} {
		l.ID, l.Created = record.NewID(), now
		if l.Driver == DriverBridge {
			if err := n.choosePools(l, nil, n.outsideRoutes()); err != nil {
				return nil, fmt.Errorf("default bridge network: %w", err)
			}
		}
		n.insert(l)
	}
	return n, n.save()
}

// SetUp gives the networks to the driver. What fails concerns only containers on them, and the driver tries it again by itself: see Problem.
func (n *Networks) SetUp(ctx context.Context) {
	if err := n.cfg.Driver.SetBridges(ctx, n.bridges()); err != nil {
		n.cfg.Log.Error("set up the local networks", "err", err)
		n.problem = "WARNING: local networks: " + err.Error()
	}
}

// Problem returns why not all networks could be set up, empty if they could. It comes after SetUp.
func (n *Networks) Problem() string { return n.problem }

// nodeULA is a /48 of the addresses that nobody routes, as good as unique.
func nodeULA(id string) netip.Prefix {
	sum := sha256.Sum256([]byte("ipv6 subnets of " + id))
	var b [16]byte
	b[0] = 0xfd
	copy(b[1:6], sum[:])
	return netip.PrefixFrom(netip.AddrFrom16(b), 48)
}

// settings are what the network's options mean. They were checked when it was made.
func (l *Network) settings() netOptions {
	o, _ := parseOptions(l.Driver, l.Options)
	return o
}

// wantsGateway reports whether the network's node or router has an address in the subnets of a family.
func (l *Network) wantsGateway(six bool) bool {
	o := l.settings()
	switch {
	case l.Driver != DriverBridge:
		return !l.Internal
	case six:
		return !o.isolated6
	}
	return !o.isolated4 && !(l.Internal && o.bridge.Bare4)
}

// Gateway4 returns the IPv4 gateway, invalid if there is none.
func (l *Network) Gateway4() netip.Addr {
	for _, p := range l.Pools {
		if !p.six() {
			return p.Gateway
		}
	}
	return netip.Addr{}
}

// save writes all networks. The caller holds mu, or is alone.
func (n *Networks) save() error {
	type stored struct {
		Format int
		*Network
	}
	n.file = append(n.file[:0], '[')
	for i, l := range n.sorted {
		if l.record == nil {
			var err error
			if l.record, err = json.Marshal(stored{networkFormat, l}); err != nil {
				return fmt.Errorf("write local network %s: %w", l.Name, err)
			}
		}
		if i > 0 {
			n.file = append(n.file, ',')
		}
		n.file = append(n.file, l.record...)
	}
	if err := n.writer.Write(append(n.file, ']')); err != nil {
		return fmt.Errorf("write local networks: %w", err)
	}
	return nil
}

// Holders returns the ids of the containers that have an address on a network.
func (n *Networks) Holders(id string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Compact(slices.Sorted(maps.Values(n.used[id])))
}

func (n *Networks) bridges() []overlay.Bridge {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []overlay.Bridge
	for _, l := range n.list() {
		if !l.ConfigOnly && (l.Driver == DriverBridge || l.hasParent()) {
			out = append(out, l.bridge())
		}
	}
	return out
}

// hasParent reports whether containers have their devices on a device of the node, not on a bridge.
func (l *Network) hasParent() bool { return l.Driver == DriverMacvlan || l.Driver == DriverIPvlan }

// bridge is the network as the driver is told of it.
func (l *Network) bridge() overlay.Bridge {
	o := l.settings()
	b := o.bridge
	b.ID, b.Network, b.Name, b.Internal = l.ID, l.Name, l.Device, l.Internal
	for _, p := range l.Pools {
		switch {
		case !p.six() && !b.Subnet4.IsValid():
			b.Subnet4, b.Gateway4 = p.Subnet, p.Gateway
		case p.six() && !b.Subnet6.IsValid():
			b.Subnet6, b.Gateway6 = p.Subnet, p.Gateway
		default:
			b.More = append(b.More, p.Subnet)
		}
	}
	if l.hasParent() {
		b.Macvlan = &overlay.Macvlan{Mode: o.mode}
		b.Macvlan.On, b.Macvlan.VLAN = parentDevice(o.parent)
		b.External = o.parent != ""
		if l.Driver == DriverIPvlan {
			b.Macvlan.IPvlan = cmp.Or(o.ipvlan, "l2")
		}
	}
	return b
}

// Inspect shows a network as docker does. Its containers are for the caller to fill in.
func (n *Networks) Inspect(l *Network) network.Inspect {
	in := network.Inspect{Containers: map[string]network.EndpointResource{}}
	in.Name, in.ID, in.Created, in.Scope, in.Driver = l.Name, l.ID, l.Created, "local", l.Driver
	in.EnableIPv4, in.EnableIPv6 = !l.NoIPv4 && l.Driver != DriverNull, l.IPv6
	in.IPAM = network.IPAM{Driver: "default"}
	in.Attachable, in.ConfigOnly, in.ConfigFrom.Network = l.Attachable, l.ConfigOnly, l.ConfigFrom
	in.Internal, in.Options, in.Labels = l.Internal, l.Options, l.Labels
	if in.Options == nil {
		in.Options = map[string]string{}
	}
	if l.Name == DefaultBridge && l.Driver == DriverBridge {
		in.Options = map[string]string{optDefaultBridge: "true", optICC: "true", optMasquerade: "true", optHostBinding: "0.0.0.0", optBridgeName: l.Device, optMTU: "1500"}
	}
	if in.Labels == nil {
		in.Labels = map[string]string{}
	}
	n.mu.Lock()
	subnets := network.SubnetStatuses{}
	for _, p := range l.Pools {
		in.IPAM.Config = append(in.IPAM.Config, network.IPAMConfig{Subnet: p.Subnet, IPRange: p.Range, Gateway: p.Gateway, AuxAddress: p.Aux})
		if !l.ConfigOnly {
			subnets[p.Subnet] = p.status(n.inUse(l))
		}
	}
	n.mu.Unlock()
	if len(subnets) > 0 {
		in.Status = &network.Status{IPAM: network.IPAMStatus{Subnets: subnets}}
	}
	return in
}
