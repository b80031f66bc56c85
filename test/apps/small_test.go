package apps

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"skein/test/lab"
	"skein/test/skip"
	"skein/test/small"
)

func TestSmallMachines(t *testing.T) {
	lab.NeedRoot(t)
	packages := os.Getenv("SKEIN_APPS_PACKAGES")
	if packages == "" {
		skip.NeedsSetup(t, "needs SKEIN_APPS_PACKAGES")
	}

	for i, played := range small.Table {
		t.Run(played.Name, func(t *testing.T) {
			t.Parallel()
			l := lab.NewOnDisks(t, fmt.Sprint("sm", i), 1, played.Workers, small.DiskMiB)
			l.CapMemory(small.MemoryMiB)
			manager := l.Nodes[0]
			cluster := small.Cluster{Binary: l.Binary, Socket: manager.Socket, Address: manager.Address, Dir: t.TempDir(), Slowdown: 1}
			cluster.StateDir = l.Nodes[played.Workers].StateDir
			for _, name := range []string{"postgres", "python"} {
				l.Must(0, "import", filepath.Join(packages, name+".tar"), "debian-"+name)
			}

			result, err := cluster.Play(t.Context(), played)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s: %s", played.Name, result)
			if err := played.Judge(result); err != nil {
				t.Errorf("%v\nthe commands printed:\n%s", err, result.Output)
			}
		})
	}
}
