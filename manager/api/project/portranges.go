package project

import (
	"cmp"
	"slices"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
)

// PortRanges is a set of a container's ports. A media server publishes thousands in a row, which would not fit a query one by one.
type PortRanges []PortRange

// PortRange has the ports from First to Last.
type PortRange struct {
	Protocol    string
	First, Last uint32
}

// RangesOf returns the container's ports that some published ports lead to.
func RangesOf(ports []swarm.PortConfig) (ranges PortRanges) {
	sorted := slices.SortedFunc(slices.Values(ports), func(a, b swarm.PortConfig) int {
		return cmp.Or(cmp.Compare(protocolOf(a), protocolOf(b)), cmp.Compare(a.TargetPort, b.TargetPort))
	})

	for _, port := range sorted {
		last := len(ranges) - 1
		if last >= 0 && ranges[last].Protocol == protocolOf(port) && port.TargetPort <= ranges[last].Last+1 {
			ranges[last].Last = port.TargetPort
			continue
		}
		ranges = append(ranges, PortRange{Protocol: protocolOf(port), First: port.TargetPort, Last: port.TargetPort})
	}
	return ranges
}

// Has reports whether a published port leads to one of the set.
func (ranges PortRanges) Has(port swarm.PortConfig) bool {
	for _, r := range ranges {
		if r.Protocol == protocolOf(port) && r.First <= port.TargetPort && port.TargetPort <= r.Last {
			return true
		}
	}
	return false
}

func protocolOf(port swarm.PortConfig) string { return string(cmp.Or(port.Protocol, network.TCP)) }
