package load

import (
	"cmp"
	"math"
	"strconv"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
)

// LabelResources is the group of labels that ParseResources reads.
const LabelResources = "skein.resources"

// ModeAuto is the value of the label skein.resources.mode that applies recommendations.
const ModeAuto = "auto"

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

// ResourceMode returns "recommend", ModeAuto or nothing.
func ResourceMode(spec *swarm.ServiceSpec) string { return spec.Labels[LabelResources+".mode"] }

// ParseResources reads a service's labels. Its error names the label at fault.
func ParseResources(labels map[string]string) (Resources, error) {
	cpu, cpuErr := readRange(labels, setting.ResourcesMinCPU, setting.ResourcesMaxCPU, 1e9)
	memory, memoryErr := readRange(labels, setting.ResourcesMinMemory, setting.ResourcesMaxMemory, 1)
	p := Resources{Mode: setting.ResourcesMode.Get(labels), CPU: cpu, Memory: memory, Window: setting.ResourcesWindow.Get(labels)}
	if err := cmp.Or(setting.CheckGroup(setting.Service, labels, LabelResources), cpuErr, memoryErr); err != nil {
		return p, err
	}
	switch {
	case p.Mode == "":
		return p, setting.Errorf(setting.ResourcesMode.Name, "it is missing: want %s", setting.ResourcesMode.Want)
	case p.Mode == ModeAuto && cpu.Max == 0 && memory.Max == 0:
		return p, setting.Errorf(setting.ResourcesMode.Name, "auto needs a bound: set %s, %s or both", setting.ResourcesMaxCPU.Name, setting.ResourcesMaxMemory.Name)
	}
	return p, nil
}

// readRange multiplies both bounds by scale. The default of the lower bound gives way to an upper bound below it.
func readRange[T int64 | float64](labels map[string]string, lower, upper setting.Of[T], scale float64) (Range, error) {
	least, most := lower.Get(labels), upper.Get(labels)
	if most > 0 && least > most {
		if lower.Lookup(labels) != nil {
			return Range{}, setting.Errorf(lower.Name, "it is above %s", upper.Name)
		}
		least = most
	}
	return Range{int64(math.Round(float64(least) * scale)), int64(math.Round(float64(most) * scale))}, nil
}

// FormatCPU writes billionths of a CPU as CPUs.
func FormatCPU(nanos int64) string { return strconv.FormatFloat(float64(nanos)/1e9, 'f', 2, 64) }

// FormatMemory writes bytes with a unit.
func FormatMemory(n int64) string { return units.BytesSize(float64(n)) }
