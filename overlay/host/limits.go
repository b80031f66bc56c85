package host

import (
	"errors"
	"strconv"
)

const neighbourLimit = "ipv4/neigh/default/gc_thresh3"

// neededLimits are the sizes of the kernel's tables that a node needs, by their keys below /proc/sys/net. Entries take memory only while they exist.
var neededLimits = map[string]uint64{
	// A machine of 1 GB has 8,192, and a closed connection keeps its entry for two minutes. These are the defaults of large machines.
	"netfilter/nf_conntrack_max":     262_144,
	"netfilter/nf_conntrack_buckets": 65_536,

	// All containers share one table of 1,024 entries, and each needs one for every peer.
	"ipv4/neigh/default/gc_thresh2": 16_384,
	neighbourLimit:                  32_768,
	"ipv6/neigh/default/gc_thresh2": 16_384,
	"ipv6/neigh/default/gc_thresh3": 32_768,
}

// Sysctls are the kernel settings of a network namespace.
type Sysctls interface {
	ReadSysctl(key string) (string, error)
	Sysctl(values map[string]string) error
}

// LowLimits returns the needed values of the limits that are known to be lower.
func LowLimits(ns Sysctls) map[string]uint64 {
	low := map[string]uint64{}
	for key, needed := range neededLimits {
		text, _ := ns.ReadSysctl(key) // This kernel or namespace may lack it.
		value, err := strconv.ParseUint(text, 10, 64)
		isUnlimited := value == 0
		if err == nil && !isUnlimited && value < needed {
			low[key] = needed
		}
	}
	return low
}

// RaiseLimits raises those of LowLimits. They hold for the whole machine, so a node in a namespace of its own leaves them to its host.
func RaiseLimits(ns Sysctls) (errs error) {
	// Only the machine's first namespace has this key.
	if _, err := ns.ReadSysctl(neighbourLimit); err != nil {
		return nil
	}

	for key, needed := range LowLimits(ns) {
		errs = errors.Join(errs, ns.Sysctl(map[string]string{key: strconv.FormatUint(needed, 10)}))
	}
	return errs
}
