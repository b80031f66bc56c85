package sandbox

import (
	"encoding/json"
	"sync"

	"github.com/opencontainers/runtime-spec/specs-go"
)

const maxFilters = 16

// Filters caches compiled seccomp filters: most containers have the same. The zero value is ready for concurrent use.
type Filters struct {
	mu       sync.Mutex
	compiled map[string]Filter
}

// Compile is CompileSeccomp, once for equal profiles.
func (c *Filters) Compile(p *specs.LinuxSeccomp) (Filter, error) {
	if p == nil {
		return Filter{}, nil
	}
	b, err := json.Marshal(p)
	if err != nil {
		return Filter{}, err
	}
	key := string(b) // not a digest: skein-oci links no cryptography
	c.mu.Lock()
	defer c.mu.Unlock()
	f, ok := c.compiled[key]
	if ok {
		return f, nil
	}
	if f, err = CompileSeccomp(p); err != nil {
		return f, err
	}
	if c.compiled == nil || len(c.compiled) >= maxFilters {
		c.compiled = map[string]Filter{}
	}
	c.compiled[key] = f
	return f, nil
}
