package apps

import (
	"flag"
	"os"
	"testing"

	"skein/test/lib/downtime"
	"skein/test/lib/lab"
)

var allScenarios = flag.Bool("all-scenarios", false, "TestZeroDowntime plays the whole table of test/lib/downtime, not only its rows for CI")

func TestZeroDowntime(t *testing.T) {
	lab.NeedRoot(t)
	packages := os.Getenv("SKEIN_APPS_PACKAGES")
	if packages == "" {
		t.Skip("needs SKEIN_APPS_PACKAGES: a directory that test/apps/packages has filled")
	}

	l := lab.NewEncrypted(t, "busy", 1, 0)
	cluster := &downtime.Cluster{Binary: l.Binary, Socket: l.Nodes[0].Socket, Address: l.Nodes[0].Address, Dir: t.TempDir()}
	if err := cluster.BuildImages(t.Context(), packages); err != nil {
		t.Fatal(err)
	}

	// More scenarios run at once than t.Parallel would allow.
	downtime.SideBySide(downtime.Table, func(_ int, s downtime.Scenario) {
		if s.InCI || *allScenarios {
			t.Run(s.Name(), func(t *testing.T) { checkScenario(t, cluster, s) })
		}
	})
}

func checkScenario(t *testing.T, cluster *downtime.Cluster, s downtime.Scenario) {
	result, err := cluster.Play(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%-40s %s", s.Name(), result)

	for _, target := range s.Targets(result) {
		if !target.Met && !target.Timed {
			t.Errorf("%s missed its target: %s", s.Name(), target.Want)
		}
	}
	if t.Failed() {
		t.Logf("the command printed:\n%s", result.Output)
	}
}
