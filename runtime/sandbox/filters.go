package sandbox

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// maxFilters is how many profiles or filters are cached before all are forgotten.
const maxFilters = 16

// defaultProfiles caches the results of DefaultSeccomp by capabilities.
var defaultProfiles struct {
	sync.Mutex
	byCaps map[string]specs.LinuxSeccomp
}

// DefaultSeccomp is the filter the field's engines use by default, for a process whose bounding set is caps. Results share their lists,
// which makes them quick to compare: replace a list or append to it, but do not change an element.
func DefaultSeccomp(caps []string) *specs.LinuxSeccomp {
	c, key := &defaultProfiles, strings.Join(caps, " ")
	c.Lock()
	defer c.Unlock()
	if p, ok := c.byCaps[key]; ok {
		return &p
	}
	p, err := seccomp.GetDefaultProfile(&specs.Spec{Process: &specs.Process{Capabilities: &specs.LinuxCapabilities{Bounding: caps}}})
	if err != nil { // only its own table can be at fault
		panic(fmt.Sprintf("default seccomp profile: %v", err))
	}
	p.Syscalls = allowOlderSockets(p.Syscalls)
	p.Syscalls, p.Architectures = slices.Clip(p.Syscalls), slices.Clip(p.Architectures)
	if c.byCaps == nil || len(c.byCaps) >= maxFilters {
		c.byCaps = map[string]specs.LinuxSeccomp{}
	}
	c.byCaps[key] = *p
	return p
}

// allowOlderSockets replaces the rules for single socket families below AF_ALG with one rule for all of them, which also makes the
// filter shorter. Docker's profile leaves out those that the newest Linux has dropped. Kernels that Skein supports still have them, and
// an app that uses one, such as a gateway for amateur radio, must start again after an upgrade.
func allowOlderSockets(rules []specs.LinuxSyscall) []specs.LinuxSyscall {
	socket := []string{"socket"}
	rules = slices.DeleteFunc(rules, func(rule specs.LinuxSyscall) bool {
		return slices.Equal(rule.Names, socket) && len(rule.Args) == 1 && rule.Args[0].Value < unix.AF_ALG
	})
	return append(rules, specs.LinuxSyscall{
		Names:  socket,
		Action: specs.ActAllow,
		Args:   []specs.LinuxSeccompArg{{Index: 0, Value: unix.AF_ALG, Op: specs.OpLessThan}},
	})
}

// Filters caches compiled seccomp filters: most containers have the same. The zero value is ready for concurrent use.
type Filters struct {
	mu       sync.Mutex
	compiled []compiledProfile
}

type compiledProfile struct {
	profile specs.LinuxSeccomp
	filter  Filter
}

// Compile is CompileSeccomp, once for equal profiles. The lists of p must not change afterwards.
func (c *Filters) Compile(p *specs.LinuxSeccomp) (Filter, error) {
	if p == nil {
		return Filter{}, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.compiled {
		if known := &c.compiled[i]; reflect.DeepEqual(&known.profile, p) {
			return known.filter, nil
		}
	}
	f, err := CompileSeccomp(p)
	if err != nil {
		return f, err
	}
	if len(c.compiled) >= maxFilters {
		c.compiled = nil
	}
	c.compiled = append(c.compiled, compiledProfile{*p, f})
	return f, nil
}
