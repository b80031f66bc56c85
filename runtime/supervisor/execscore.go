package supervisor

import (
	"os"
	"strconv"
	"strings"
)

// execOOMScore returns the present score of a container's first process, which the daemon may have raised. With a lower one, a greedy
// script would get the server killed. It is never below the configured score, since a process such as sshd exempts only itself.
func execOOMScore(firstPid int, configured *int) *int {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(firstPid) + "/oom_score_adj")
	if err != nil {
		return configured
	}

	least := 0
	if configured != nil {
		least = *configured
	}

	present, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || present <= least {
		return configured
	}
	return &present
}
