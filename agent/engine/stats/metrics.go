package stats

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"strings"

	"skein/agent/engine/kernel"
	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/manager/api/metric"
)

// identity is what labels the series of a container. That of a task is its slot, so that a successor makes no new series.
type identity struct{ kind, name, service, stack string }

func identify(r record.Container) identity {
	if r.Task == "" {
		return identity{kind: "container", name: r.Name}
	}
	l := r.Config.Labels
	return identity{"task", strings.TrimSuffix(l["com.docker.swarm.task.name"], "."+r.Task), l["com.docker.swarm.service.name"], l[api.StackLabel]}
}

// Collect adds the metrics of the containers that run. Of two tasks in one slot it takes the newer.
func Collect(set *metric.Set, records []record.Container) {
	newest := map[identity]*record.Container{}
	for i, r := range records {
		if !r.State.Active() || r.Config == nil {
			continue
		}
		if id := identify(r); newest[id] == nil || r.Created.After(newest[id].Created) {
			newest[id] = &records[i]
		}
		for name := range r.Networks {
			set.Add("skein_network_endpoints", "Running containers of this node on the network.", 1, "network", name)
		}
	}
	for id, r := range newest {
		id.collect(set, r)
	}
}

func (id identity) collect(set *metric.Set, r *record.Container) {
	add := func(name, help string, value float64, labels ...string) {
		set.Add("skein_"+id.kind+"_"+name, help, value, append(labels, id.kind, id.name, "service", id.service, "stack", id.stack)...)
	}
	g := groups(kernel.Groups(r.State.Pid))
	cpuNanos, memoryBytes := g.meter().Usage()
	if cpuNanos == 0 { // it has just ended
		return
	}
	cpu, disk := g.table("cpu", "cpu.stat", "cpu.stat"), map[string]uint64{}
	for _, e := range g.blkio() {
		disk[e.Op] += e.Value
	}
	add("start_time_seconds", "When it started, in Unix time.", float64(r.State.StartedAt.Unix()))
	add("cpu_seconds_total", "CPU time used.", float64(cpuNanos)/1e9)
	add("cpu_throttled_seconds_total", "Time that it waited because of its CPU limit.", float64(cpu["throttled_time"]+cpu["throttled_usec"]*1000)/1e9)
	add("memory_bytes", "Memory in use, without cached files.", float64(memoryBytes))
	add("memory_limit_bytes", "Memory limit, 0 for none.", float64(r.HostConfig.Memory))
	add("pids", "Processes and threads.", float64(g.number("pids", "pids.current", "pids.current")))
	add("disk_read_bytes_total", "Bytes read from block devices.", float64(disk["read"]))
	add("disk_written_bytes_total", "Bytes written to block devices.", float64(disk["write"]))
	if mode := r.HostConfig.NetworkMode; mode.IsHost() || mode.IsContainer() { // the devices are those of another
		return
	}
	routes, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/route", r.State.Pid)) // without them no device has a network
	networks := networksByDevice(r, string(routes))
	for device, n := range interfaces(r.State.Pid) {
		network := cmp.Or(networks[device], otherNetwork) // a container may name devices as it likes
		add("network_receive_bytes_total", "Bytes received.", float64(n.RxBytes), "network", network)
		add("network_transmit_bytes_total", "Bytes sent.", float64(n.TxBytes), "network", network)
		add("network_dropped_packets_total", "Packets dropped in either direction.", float64(n.RxDropped+n.TxDropped), "network", network)
	}
}

// otherNetwork stands for devices without an IPv4 address of a network, such as a task's way to published ports and the outside.
const otherNetwork = "_other"

// networksByDevice finds the device of each network: it has a route without a gateway to the container's address there.
func networksByDevice(r *record.Container, routes string) map[string]string {
	networks := map[string]string{}
	for line := range strings.Lines(routes) {
		var device, skip string
		var to, gateway, mask uint32
		if _, err := fmt.Sscanf(line, "%s %x %x %s %s %s %s %x", &device, &to, &gateway, &skip, &skip, &skip, &skip, &mask); err != nil || gateway != 0 || mask == 0 {
			continue
		}
		for name, e := range r.Networks {
			if e != nil && e.IPAddress.Is4() && binary.NativeEndian.Uint32(e.IPAddress.AsSlice())&mask == to {
				networks[device] = name
			}
		}
	}
	return networks
}
