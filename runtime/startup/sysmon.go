package startup

import (
	"fmt"
	"os"
)

// sysmonSlack is how many nanoseconds later than asked the kernel may wake the Go runtime's monitor thread.
const sysmonSlack = "500000"

// SlowSysmon lets the Go runtime's monitor thread sleep longer. While goroutines make system calls it wakes every 20 µs, which takes a tenth
// of the processor time of a container's start. In return a goroutine may wait a millisecond while all others block in system calls.
//
// Go has no setting for this. The monitor is the first thread that the runtime makes; were it another, only that one's timers would be late.
// Threads and processes that descend from it inherit the slack, so the zygote resets it for containers.
func SlowSysmon() error {
	dir, err := os.Open("/proc/self/task")
	if err != nil {
		return err
	}
	defer dir.Close()
	threads, err := dir.Readdirnames(2) // in the order of their creation
	if err != nil {
		return fmt.Errorf("list threads: %w", err)
	}
	return os.WriteFile("/proc/"+threads[len(threads)-1]+"/timerslack_ns", []byte(sysmonSlack), 0)
}
