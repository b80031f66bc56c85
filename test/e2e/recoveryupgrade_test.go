package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"skein/test/lib/lab"
	"skein/test/lib/skip"
)

// TestUpgradeAfterRecovery: 0.14.0 has recovered a cluster, and the lost managers have returned. Its managers would stay out at their
// next start, which is what an upgrade brings.
func TestUpgradeAfterRecovery(t *testing.T) {
	t.Parallel() // it mostly waits
	release := os.Getenv("SKEIN_RELEASE_b6e72e8f")
	if release == "" {
		skip.NeedsSetup(t, "needs the binary of release 0.14.0")
	}

	const survivor = 2
	l := lab.NewOfRelease(t, filepath.Join(release, "skein"), "eu14", 3, 0)
	l.Must(0, "service", "create", outlastDaemon, "-d", "--name", "web", "--mode", "global", "-p", "8080:8080", l.Image("v1"))
	running(t, l, survivor, "web", 3, lab.Patience)

	noError(t, l.Kill(l.Nodes[0]))
	noError(t, l.Kill(l.Nodes[1]))
	says(t, l, survivor, "Swarm initialized", "swarm", "init", "--force-new-cluster")
	returned(t, l, 0, 1)
	says(t, l, 0, "follow the recovered cluster", "swarm", "recovery", "accept")
	awaitManagers(l, survivor, 3)
	running(t, l, survivor, "web", 3, lab.Patience)
	before := map[int]string{0: pids(t, l, 0), 1: pids(t, l, 1), survivor: pids(t, l, survivor)}

	// One manager is out already: it has restarted under a leader that has returned.
	// 0.14.0 does not always refuse that leader, so the setup may take several starts.
	const maxStarts = 5
	for starts := 1; !refusesLeaderAfterRestart(t, l, survivor); starts++ {
		if starts == maxStarts {
			t.Fatalf("0.14.0 has followed its leader after each of %d starts", starts)
		}
	}

	l.Cluster.Binary = lab.Binary(t)
	for _, node := range []int{survivor, 0, 1} {
		killDaemon(t, l, node)
		start(t, l, node)
		awaitManagers(l, node, 3)
	}
	kept(t, l, before, "after the upgrade")

	l.RestartManagersAndCutPower()
	answers(t, l, l.Nodes[survivor].Address, 3, lab.Patience)
}

// refusesLeaderAfterRestart restarts a manager once the first node sees the other two take part, and waits until it refuses or follows them.
func refusesLeaderAfterRestart(t *testing.T, l *lab.Lab, node int) (refuses bool) {
	logPath := filepath.Join(filepath.Dir(l.Nodes[node].StateDir), "daemon.log")

	killDaemon(t, l, node)
	awaitManagers(l, 0, 2)
	earlier, err := os.ReadFile(logPath)
	noError(t, err)
	start(t, l, node)

	l.Eventually(lab.Patience, "0.14.0 refuses or follows its leader", func() (bool, string) {
		log, err := os.ReadFile(logPath)
		sinceStart := strings.TrimPrefix(string(log), string(earlier))
		refuses = strings.Contains(sinceStart, "its log is of the time before")
		return refuses || strings.Contains(sinceStart, "a manager leads"), fmt.Sprint(err)
	})
	return refuses
}

// awaitManagers waits until a node sees so many managers take part. It can ask the leader only if it is one of them.
func awaitManagers(l *lab.Lab, node, count int) {
	l.Eventually(lab.Patience, "all managers take part", func() (bool, string) {
		out, e, _ := l.Docker(node, "node", "ls", "--format", "{{.Hostname}} {{.Status}} {{.ManagerStatus}}")
		return strings.Count(out, "Ready Leader")+strings.Count(out, "Ready Reachable") == count, out + e
	})
}
