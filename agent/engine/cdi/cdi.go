// Package cdi gives containers the devices that files of the Container Device Interface describe: by name, and for --gpus. The files are read
// at each start, so that a driver's update needs no restart of the daemon.
package cdi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"
	cdiapi "tags.cncf.io/container-device-interface/pkg/cdi"
	"tags.cncf.io/container-device-interface/pkg/parser"

	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// Driver is the driver of requests that name CDI devices.
const Driver = "cdi"

// Dirs are the directories of CDI files. A later one overrides an earlier one.
type Dirs []string

// Check refuses requests that no file could satisfy.
func Check(requests []container.DeviceRequest) error {
	for _, r := range requests {
		switch {
		case len(r.Options) > 0:
			return errkind.Invalid("device request with options %v: CDI devices have none: remove them", r.Options)
		case r.Count != 0 && len(r.DeviceIDs) > 0:
			return errkind.Invalid("cannot set both Count and DeviceIDs on device request")
		case r.Driver == Driver && (len(r.DeviceIDs) == 0 || slices.ContainsFunc(r.DeviceIDs, func(id string) bool { return !parser.IsQualifiedName(id) })):
			return errkind.Invalid("invalid CDI devices %q: want names such as vendor.com/gpu=0", r.DeviceIDs)
		case r.Driver == "" && !slices.Contains(slices.Concat(r.Capabilities...), "gpu"):
			return errkind.Invalid("could not select device driver %q with capabilities: %v: ask for gpu, or name a CDI device", r.Driver, r.Capabilities)
		}
	}
	return nil
}

func (d Dirs) load() *cdiapi.Cache {
	cache, _ := cdiapi.NewCache(cdiapi.WithAutoRefresh(false), cdiapi.WithSpecDirs(d...)) // it does not fail: see GetErrors
	return cache
}

// Devices lists the names of all devices.
func (d Dirs) Devices() []string { return d.load().ListDevices() }

// Inject adds the requested devices to spec: nodes, mounts, variables, groups and hooks. Where each node is on the host goes into nodes.
func (d Dirs) Inject(spec *specs.Spec, requests []container.DeviceRequest, nodes map[string]string) error {
	if len(requests) == 0 {
		return nil
	}
	cache := d.load()
	explain := func(err error) error {
		if broken := cache.GetErrors(); len(broken) > 0 {
			return reason.Device.Mark(errkind.Invalid("%v: CDI files have errors: %v", err, slices.Collect(maps.Values(broken))))
		}
		return reason.Device.Mark(errkind.Invalid("%v: see the CDI files in %s", err, strings.Join(d, ", ")))
	}
	var names []string
	for _, r := range requests {
		found, err := resolve(r, cache.ListDevices())
		if err != nil {
			return explain(err)
		}
		names = append(names, found...)
	}
	if _, err := cache.InjectDevices(spec, names...); err != nil {
		return explain(fmt.Errorf("CDI device injection failed: %w", err))
	}
	if len(spec.Linux.NetDevices) > 0 {
		return reason.Device.Mark(errkind.NotBuilt("CDI devices %v: network devices are not supported: use a macvlan network", names))
	}
	for _, name := range names {
		dev := cache.GetDevice(name)
		for _, n := range slices.Concat(dev.GetSpec().ContainerEdits.DeviceNodes, dev.ContainerEdits.DeviceNodes) {
			nodes[n.Path] = cmp.Or(n.HostPath, n.Path)
		}
	}
	for i, m := range spec.Mounts {
		if slices.Contains(m.Options, "bind") || slices.Contains(m.Options, "rbind") {
			spec.Mounts[i].Type = "bind" // vendors leave it out
		}
	}
	return nil
}

// resolve returns the CDI names for a request. GPUs are the devices of a kind VENDOR/gpu; the driver "nvidia" means the vendor nvidia.com.
func resolve(r container.DeviceRequest, known []string) ([]string, error) {
	if r.Driver == Driver {
		return r.DeviceIDs, nil
	}
	byVendor := map[string][]string{}
	for _, device := range known {
		if vendor, class, name := parser.ParseDevice(device); class == "gpu" && (r.Driver == "" || strings.HasPrefix(vendor+".", r.Driver+".")) {
			byVendor[vendor] = append(byVendor[vendor], name)
		}
	}
	vendors := slices.Sorted(maps.Keys(byVendor))
	switch {
	case len(vendors) == 0:
		return nil, fmt.Errorf("could not select device driver %q with capabilities: %v: no CDI file describes such a GPU", r.Driver, r.Capabilities)
	case len(vendors) > 1:
		return nil, fmt.Errorf("this node has GPUs of %s: choose one with driver=VENDOR", strings.Join(vendors, " and "))
	}
	all, ids := byVendor[vendors[0]], r.DeviceIDs
	switch single := distinct(all); {
	case len(ids) > 0:
	case r.Count < 0 && slices.Contains(all, "all"):
		ids = []string{"all"}
	case r.Count < 0:
		ids = single
	case r.Count > len(single):
		return nil, fmt.Errorf("%d GPUs are requested, this node has %d", r.Count, len(single))
	default:
		ids = single[:r.Count]
	}
	var names []string
	for _, id := range ids {
		names = append(names, parser.QualifiedName(vendors[0], "gpu", id))
	}
	return names, nil
}

// distinct lists each GPU once: vendors name them by index, again by UUID, and together as "all".
func distinct(names []string) []string {
	var indexed []string
	for i := 0; slices.Contains(names, strconv.Itoa(i)); i++ {
		indexed = append(indexed, strconv.Itoa(i))
	}
	if indexed != nil {
		return indexed
	}
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == "all" })
}
