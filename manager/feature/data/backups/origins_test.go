package backups

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/backup"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
)

// newShopWithFolder has stack shop in /shop, with a folder and further volumes.
func newShopWithFolder(t *testing.T, inProject, onNodes string, further ...string) *world {
	w := newWorld(t)
	w.HooksRunSince = func(store.ReadTx, string, time.Time) (_, _ []string) { return nil, nil }
	w.commit(StackDefaults.Put("shop", backup.Settings{"to": "nas"}))
	w.commit(volumes.Projects.Put("shop", volumes.ProjectPaths{OnNodes: map[string]string{inProject: onNodes}}))
	w.runService("web", append(further, onNodes)...)
	return w
}

func TestARebuiltClusterFindsAFoldersBackups(t *testing.T) {
	long := strings.Repeat("/deep", 30) + "/up"

	for _, test := range []struct {
		name      string
		inProject string
		moments   []string // each has what was saved together; PATH=STACK has a mark
		want      string   // the former path, or "" for a refusal
	}{
		{name: "marked", inProject: "up", moments: []string{"/a/up=shop", "/b/up=blog"}, want: "/a/up"},
		{name: "marked, with a volume", inProject: "up", moments: []string{"/a/up=shop shop_v"}, want: "/a/up"},
		{name: "marked, the project itself", inProject: ".", moments: []string{"/a=shop", "/b=blog"}, want: "/a"},
		{name: "marked, a long path", inProject: "up", moments: []string{long + "=shop"}, want: backup.EscapeSubject(long)},
		{name: "marked for another stack", inProject: "up", moments: []string{"/old/shop/up=staging"}},
		{name: "a directory like the stack", inProject: "up", moments: []string{"/old/shop/up", "/old/shop/logs"}, want: "/old/shop/up"},
		{name: "with a volume of the stack", inProject: "up", moments: []string{"/a/up shop_v"}, want: "/a/up"},
		{name: "with a volume of another stack", inProject: "up", moments: []string{"/old/shop/up staging_v"}},
		{name: "no sign of the stack", inProject: "up", moments: []string{"/a/up", "shop_v"}},
		{name: "two directories", inProject: "up", moments: []string{"/old/shop/up", "/b/up"}},
		{name: "the project itself", inProject: ".", moments: []string{"/old/shop", "/b/logs"}, want: "/old/shop"},
		{name: "any folder is not the project", inProject: ".", moments: []string{"/a/logs shop_v"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			folder := strings.TrimSuffix("/shop/"+test.inProject, "/.")
			w := newShopWithFolder(t, test.inProject, folder, "shop_v")
			for i, moment := range test.moments {
				for word := range strings.FieldsSeq(moment) {
					subject, stack, isMarked := strings.Cut(word, "=")
					name := backup.Name{Kind: backup.Volume, Subject: subject, Host: "n", Time: time.Unix(1e9+int64(i), 0), Cluster: "former"}
					w.node.files[name.File()] = []byte("archive")
					if isMarked {
						name.Kind, name.Origin = backup.Folder, backup.OriginOf(stack, test.inProject)
						w.node.files[name.File()] = []byte("mark")
					}
				}
			}

			restoredBy := func(request backup.Restore) string {
				request.Cluster = "former"
				plans, err := w.answerPlan(t.Context(), feature.Request{}, request)
				w.must(err)
				for _, plan := range plans {
					if i := slices.Index(plan.Volumes, folder); i >= 0 && plan.Refusal != "" {
						return ""
					} else if i >= 0 && plan.Point != nil {
						return nameOf(plan.Point.Members[i]).Subject
					}
				}
				return "neither restored nor refused"
			}
			if got := restoredBy(backup.Restore{Selection: backup.Selection{Stack: "shop"}}); got != test.want {
				t.Errorf("restored %q, want %q", got, test.want)
			}
			if test.want == "" {
				return
			}

			if got := restoredBy(backup.Restore{Selection: backup.Selection{Volumes: []string{test.want}}, Into: folder, Only: true}); got != test.want {
				t.Errorf("--into with the former path restored %q", got)
			}
			for _, name := range []string{folder, test.want} {
				listed, err := w.listBackups(t.Context(), feature.Request{Query: url.Values{"volume": {name}}})
				if err != nil || len(listed) != 1 {
					t.Errorf("the backups of %s: %v, %v", name, listed, err)
				}
			}
		})
	}
}

func TestAFolderIsMarkedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newShopWithFolder(t, "up", "/shop/up")
		w.commit(StackDefaults.Put("shop", backup.Settings{"to": "nas", "schedule": "@hourly", "keep": "1"}))
		w.play("schedule=off lead 3h =03:00 stop")

		var origins []string
		for file := range w.node.files {
			if name, _ := backup.ParseName(file); name.Kind == backup.Folder {
				origins = append(origins, name.Origin)
			}
		}
		if !slices.Equal(origins, []string{backup.OriginOf("shop", "up")}) {
			t.Errorf("the marks have the origins %q", origins)
		}
	})
}
