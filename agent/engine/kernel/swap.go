package kernel

import (
	"path/filepath"
	"sync"
)

// SwapLimit reports whether cgroups can limit swap. It is true unless a group with a limit of memory shows otherwise.
func SwapLimit() bool { return swapLimit() }

var swapLimit = sync.OnceValue(func() bool {
	memory, swap := "memory.max", "memory.swap.max"
	if CgroupVersion() == "1" {
		memory, swap = "memory.limit_in_bytes", "memory.memsw.limit_in_bytes"
	}
	withMemory, _ := filepath.Glob(filepath.Join(CgroupRoot, "*", memory))
	withSwap, _ := filepath.Glob(filepath.Join(CgroupRoot, "*", swap))
	return len(withSwap) > 0 || len(withMemory) == 0
})
