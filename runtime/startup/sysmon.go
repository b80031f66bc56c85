package startup

import (
	"fmt"
	"os"
	"strconv"
	"time"
)

// SlowSysmon lets the kernel wake the Go runtime's monitor thread up to slack later than it asks; the default is 50 µs. While goroutines make
// system calls the monitor asks for 20 µs, which takes a tenth of the processor time of a container's start. In return a goroutine waits
// longer while all others block in system calls: behind a thousand of them on two cores 50 ms by default, 80 ms with a slack of 150 µs.
//
// Go has no setting for this. The monitor is the first thread that the runtime makes; were it another, only that one's timers would be late.
// Threads and processes that descend from it inherit the slack, so the zygote resets it for containers.
func SlowSysmon(slack time.Duration) error {
	dir, err := os.Open("/proc/self/task")
	if err != nil {
		return err
	}
	defer dir.Close()
	threads, err := dir.Readdirnames(2) // in the order of their creation
	if err != nil {
		return fmt.Errorf("list threads: %w", err)
	}
	return os.WriteFile("/proc/"+threads[len(threads)-1]+"/timerslack_ns", strconv.AppendInt(nil, slack.Nanoseconds(), 10), 0)
}
