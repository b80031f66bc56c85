package oom

import (
	"fmt"
	"os"
	"testing"
	"testing/fstest"
)

// fakeProcess has its sizes in MiB.
type fakeProcess struct {
	cgroups                 string
	private, shared, mapped int
	score                   int
}

// fakeProc returns a directory like /proc. The processes have the pids 1, 2 and so on.
func fakeProc(t *testing.T, processes []fakeProcess) string {
	t.Helper()

	files := fstest.MapFS{}
	for i, p := range processes {
		pages := (p.private + p.shared + p.mapped) << 20 / os.Getpagesize()
		for name, text := range map[string]string{
			"statm":         fmt.Sprintf("%d %[1]d 0 0 0 0 0", pages),
			"status":        fmt.Sprintf("RssAnon:\t%d kB\nRssFile:\t%d kB\nRssShmem:\t%d kB", p.private<<10, p.mapped<<10, p.shared<<10),
			"cgroup":        p.cgroups,
			"oom_score_adj": fmt.Sprint(p.score),
		} {
			files[fmt.Sprint(i+1, "/", name)] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
	}

	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestLargestOutsider(t *testing.T) {
	const packaged = "0::/system.slice/mysql.service"

	tests := []struct {
		name        string
		memoryGroup string
		daemonPid   int
		processes   []fakeProcess
		wantMiB     int64
	}{
		{name: "a database from a package", processes: []fakeProcess{{cgroups: packaged, private: 450}}, wantMiB: 450},
		{name: "a container of Docker", processes: []fakeProcess{{cgroups: "0::/docker/theirs", private: 450}}, wantMiB: 450},
		{name: "sizes are not added", processes: []fakeProcess{{cgroups: packaged, private: 100}, {cgroups: packaged, private: 200}}, wantMiB: 200},
		{name: "shared buffers count", processes: []fakeProcess{{cgroups: packaged, private: 10, shared: 400}}, wantMiB: 410},
		{name: "mapped files do not", processes: []fakeProcess{{cgroups: packaged, private: 10, mapped: 900}, {cgroups: packaged, private: 50}}, wantMiB: 50},
		{name: "a task", processes: []fakeProcess{{cgroups: "0::/skein/ours", private: 450}}},
		{name: "a group inside a task", processes: []fakeProcess{{cgroups: "0::/skein/ours/init.scope", private: 450}}},
		{name: "a build step", processes: []fakeProcess{{cgroups: "0::/skein/step", private: 450, score: 1000}}},
		{name: "the daemon", daemonPid: 1, processes: []fakeProcess{{cgroups: "0::/system.slice/skein.service", private: 450}}},
		{name: "a node in a container", memoryGroup: "/", processes: []fakeProcess{{cgroups: "0::/", private: 450}}, wantMiB: 450},
		{name: "under the node's limit", memoryGroup: "/n1", processes: []fakeProcess{{cgroups: "0::/n1/db", private: 450}}, wantMiB: 450},
		{name: "beside the node's limit", memoryGroup: "/n1", processes: []fakeProcess{{cgroups: "0::/n10", private: 450}}},
		{name: "cgroup v1", memoryGroup: "/n1", processes: []fakeProcess{{cgroups: "5:cpu:/\n4:memory:/n1\n0::/", private: 450}}, wantMiB: 450},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			found := outsiders{
				procDir:     fakeProc(t, test.processes),
				daemonPid:   test.daemonPid,
				memoryGroup: test.memoryGroup,
				isContainer: func(id string) bool { return id == "ours" },
			}

			if got := found.largest() >> 20; got != test.wantMiB {
				t.Errorf("got %d MiB, want %d", got, test.wantMiB)
			}
		})
	}
}
