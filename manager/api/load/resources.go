package load

import (
	"cmp"
	"math"
	"strconv"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/swarm"
)

// LabelResources is the group of labels that ParseResources reads.
const LabelResources = "skein.resources"

// The values of the label skein.resources.mode.
const (
	ModeRecommend = "recommend"
	ModeAuto      = "auto"
)

// Resources says how a service's limits and reservations follow what its tasks use.
type Resources struct {
	Mode        string
	CPU, Memory Range
	Window      time.Duration // how long a peak is remembered
}

// Range bounds a resource. One whose Max is 0 is only recommended.
type Range struct{ Min, Max int64 }

// Size is what each task of a service gets, in billionths of a CPU and in bytes. It is stored as JSON.
type Size struct{ CPU, Memory Allowance }

// Allowance is what a task gets of one resource; 0 is none.
type Allowance struct{ Reservation, Limit int64 }

// SizeOf returns the size that a spec states.
func SizeOf(spec *swarm.ServiceSpec) (s Size) {
	r := spec.TaskTemplate.Resources
	if r != nil && r.Limits != nil {
		s.CPU.Limit, s.Memory.Limit = r.Limits.NanoCPUs, r.Limits.MemoryBytes
	}
	if r != nil && r.Reservations != nil {
		s.CPU.Reservation, s.Memory.Reservation = r.Reservations.NanoCPUs, r.Reservations.MemoryBytes
	}
	return s
}

// ResourceMode returns ModeRecommend, ModeAuto or nothing.
func ResourceMode(spec *swarm.ServiceSpec) string { return spec.Labels[LabelResources+".mode"] }

// ParseResources reads a service's labels. Its error names the label at fault.
func ParseResources(labels map[string]string) (Resources, error) {
	r := newReader(LabelResources, labels)
	var p Resources
	r.read("mode", "recommend or auto", func(v string) bool { p.Mode = v; return v == ModeRecommend || v == ModeAuto })
	p.CPU, p.Memory = r.bounds("cpu", cpus, 1e9, 0.05), r.bounds("memory", bytes, 1, 32<<20)
	p.Window = r.duration("window", day, 10*time.Second, 31*day)
	r.refuseRest()
	r.require(p.Mode != "", "label %s.mode is missing: want recommend or auto", r.group)
	r.require(p.Mode != ModeAuto || p.CPU.Max > 0 || p.Memory.Max > 0, "label %s.mode=auto needs a bound: set %[1]s.cpu.max, %[1]s.memory.max or both", r.group)
	return p, r.err
}

func (r *reader) bounds(name string, u unit, scale, defaultMin float64) Range {
	least, most := r.amount(name+".min", u), r.amount(name+".max", u)
	r.require(most == 0 || least <= most, "label %s.%s.min is above %[2]s.max", r.group, name)
	least = cmp.Or(least, min(defaultMin, cmp.Or(most, defaultMin)))
	return Range{int64(math.Round(least * scale)), int64(math.Round(most * scale))}
}

// FormatCPU writes billionths of a CPU as CPUs.
func FormatCPU(nanos int64) string { return strconv.FormatFloat(float64(nanos)/1e9, 'f', 2, 64) }

// FormatMemory writes bytes with a unit.
func FormatMemory(n int64) string { return units.BytesSize(float64(n)) }
