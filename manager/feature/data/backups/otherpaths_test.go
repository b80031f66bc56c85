package backups

import (
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestARebuiltClusterNamesTheBackupsOfOtherPaths(t *testing.T) {
	long := backup.EscapeSubject(strings.Repeat("/deep", 30) + "/up")
	anonymous := volume.UnnamedName("queue", 1, "/unwritten")

	for _, test := range []struct {
		name      string
		folder    string
		saved     []string // by the former cluster, beside the volume v
		together  bool     // with v
		noCluster bool     // the request names none
		restored  bool
		commands  []string // the end of each in the refusals
	}{
		{name: "the same path", folder: "/shop/up", saved: []string{"/shop/up", "/old/up"}, restored: true},
		{name: "the same path, still empty", folder: "/shop/unwritten", saved: []string{"/shop/unwritten"}, restored: true},
		{name: "an anonymous volume, still empty", folder: anonymous, saved: []string{anonymous}, restored: true},
		{name: "another path", folder: "/shop/up", saved: []string{"/old/up", "/old/logs"}, commands: []string{"--into /shop/up /old/up"}},
		{name: "another path, still empty", folder: "/shop/unwritten", saved: []string{"/old/unwritten"}, commands: []string{"--into /shop/unwritten /old/unwritten"}},
		{name: "two candidates", folder: "/shop/up", saved: []string{"/a/up", "/b/up"}, commands: []string{"/a/up", "/b/up"}},
		{name: "the checkout itself", folder: "/shop", saved: []string{"/old"}, commands: []string{"--into /shop /old"}},
		{name: "a long path", folder: "/shop/up", saved: []string{long, "/old/logs"}, commands: []string{long}},
		{name: "saved with a volume", folder: "/shop/up", saved: []string{"/old/up"}, together: true, commands: []string{"--only v", "/old/up"}},
		{name: "no cluster is named", folder: "/shop/up", saved: []string{"/old/up"}, noCluster: true, commands: []string{" v", "/old/up"}},
		{name: "the folder of another stack", folder: "/shop/up", saved: []string{"/blog/up"}},
		{name: "a folder that never had data", folder: "/shop/unwritten", saved: []string{"/old/logs"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			w.HooksRunSince = func(store.ReadTx, string, time.Time) (_, _ []string) { return nil, nil }
			w.commit(StackDefaults.Put("shop", backup.Settings{"to": "nas"}), volumes.RecordFolder("blog", "/blog/up"))
			if test.folder == anonymous {
				w.runService("web", "v")
				w.runService("queue", "@/unwritten")
			} else {
				w.runService("web", "v", test.folder)
			}

			at := time.Unix(1e9, 0)
			for _, subject := range append(test.saved, "v") {
				if !test.together {
					at = at.Add(time.Second)
				}
				name := backup.Name{Kind: backup.Volume, Subject: subject, Host: "n", Time: at, Cluster: "former"}
				w.node.files[name.File()] = []byte("archive")
			}

			selection := backup.Selection{Stack: "shop", Cluster: "former"}
			if test.noCluster {
				selection.Cluster = ""
			}
			plans, err := w.answerPlan(t.Context(), feature.Request{}, backup.Restore{Selection: selection})
			w.must(err)

			refusals := ""
			restored := false
			for _, plan := range plans {
				refusals += plan.Refusal
				if plan.Refusal+plan.Skipped == "" && slices.Contains(plan.Volumes, test.folder) {
					restored = true
				}
			}
			if restored != test.restored {
				t.Errorf("restored is %v: %+v", restored, plans)
			}
			if strings.Count(refusals, "--cluster former") != len(test.commands) || test.commands == nil && refusals != "" {
				t.Errorf("want %d commands in %q", len(test.commands), refusals)
			}
			for _, command := range test.commands {
				if !strings.Contains(refusals, command+`"`) {
					t.Errorf("no command ends in %q: %s", command, refusals)
				}
			}
		})
	}
}
