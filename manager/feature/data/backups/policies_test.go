package backups

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// TestWhichPolicyAVolumeHas plays steps in the stack shop, whose project is /shop. See runService for the words of a service.
func TestWhichPolicyAVolumeHas(t *testing.T) {
	for _, row := range []struct{ steps, want string }{
		{"web v /shop/up @/html", "/shop/up:no-setting v:no-setting html:no-setting"},
		{"default; web v /shop/up @/html", "web[/shop/up v html]>stack"},
		{"default; web @/html", "web[html]>stack"},
		{"default; web @/tmp/x @/unwritten /shop/unwritten", ""},
		{"default; web v /mnt/x /shop/file", "web[v]>stack /mnt/x:outside-project /shop/file:single-file"},
		{"default; web v to=own /shop/up @/html", "web[v]>own web[/shop/up]>stack"},
		{"default; web v to=own dump=x @/html", "web[v]>own(dump) web[html]>stack"},
		{"default; web v dump=x", "web[v]>stack(dump)"},
		{"default; postgres v dump=true", "postgres[v]>stack(dump)"},
		{"default; web v dump=true", "web[v]>stack"},
		{"postgres v dump=true", "v:off"},
		{"postgres v dump=true; web v to=own", "web[v]>own"},
		{"default; postgres v dump=true; rm postgres; postgres v", "postgres[v]>stack(dump)"},
		{"default; postgres v dump=true; rm postgres; web v", "web[v]>stack"},
		{"default; postgres v /shop/init", "postgres[v]>stack"},
		{"default; web v enabled=off", "v:off"},
		{"default; web v; worker v", "web[v]>stack"},
		{"default; web v; rm web", ""},
		{"default; default beta; web v /shop/up; beta_web /shop/up", "web[/shop/up v]>stack"},
		{"default beta; web /shop/up; beta_web /shop/up", "/shop/up:no-setting"},
		{"default; web v to=own; worker v; rm web", "worker[v]>own"},
		{"default; web v enabled=off; worker v; rm web", "v:off"},
		{"web v to=own dump=x; worker v; rm web", "worker[v]>own"},
		{"web v to=own dump=x; rm web; app v; web v", "web[v]>own(dump)"},
		{"web v to=own; rm web", ""},
		{"web v to=own; rm web; web v to=new", "web[v]>new"},
		{"web v to=own; rm web; web v enabled=off", "v:off"},
		{"web v to=own; rm web; delete v; web v", "v:no-setting"},
	} {
		t.Run(row.steps, func(t *testing.T) {
			w := newWorld(t)
			for step := range strings.SplitSeq(row.steps, "; ") {
				w.changeShop(strings.Fields(step))
			}
			var got []string
			w.must(w.Store.View(func(tx store.ReadTx) {
				for _, j := range jobs(tx) {
					if j.stack() == "shop" {
						got = append(got, fmt.Sprintf("%s%v>%s(%s)", j.service.Name, j.volumes(), j.To, j.kind()))
					}
				}
				for _, s := range unprotected(tx) {
					got = append(got, fmt.Sprintf("%s:%s", s.Name, s.Unprotected))
				}
			}))
			shorten := strings.NewReplacer(volume.UnnamedName("web", 1, "/html"), "html", "(volume)", "")
			if got := shorten.Replace(strings.Join(got, " ")); got != row.want {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}

func (w *world) changeShop(words []string) {
	switch words[0] {
	case "default":
		stack := "shop"
		if len(words) > 1 {
			stack = words[1]
		}
		w.commit(StackDefaults.Put(stack, backup.Settings{"to": "stack"}))
	case "rm":
		w.withCatalog(func(tx store.WriteTx, _ *volumes.Catalog) {
			svc := tx.ServiceByName(words[1])
			tx.Add(volumes.LeaveSettings(tx, svc)...)
			tx.Add(&api.Change{Kind: &api.Change_DeleteService{DeleteService: svc.Id}})
		})
	case "delete":
		w.withCatalog(func(_ store.WriteTx, c *volumes.Catalog) { w.must(c.Forget(c.On(words[1], "n"), true)) })
	default:
		w.runService(words[0], words[1:]...)
	}
}

func (w *world) withCatalog(change func(store.WriteTx, *volumes.Catalog)) {
	_, err := w.Store.Update(w.t.Context(), func(tx store.WriteTx) error {
		c := volumes.Open(tx, nil)
		change(tx, c)
		tx.Add(c.Changes()...)
		return nil
	})
	w.must(err)
}

// runService starts a service of shop. A word is a named volume, a path, @TARGET for an anonymous volume, or a setting of the volume v.
func (w *world) runService(name string, words ...string) {
	labels := map[string]string{api.StackLabel: "shop", project.LabelReader: project.ReaderCompose}
	if stack, _, ofOther := strings.Cut(name, "_"); ofOther {
		labels[api.StackLabel] = stack
	}
	container := &swarm.ContainerSpec{Image: name}
	var found []*volumepb.Found
	for _, word := range words {
		if key, value, sets := strings.Cut(word, "="); sets {
			labels[backup.Label+".v."+key] = value
			continue
		}
		m := mount.Mount{Type: mount.TypeVolume, Source: word, Target: "/" + word}
		f := &volumepb.Found{Name: word, Kind: string(volume.Named), Id: word, Generation: 1,
			Unwritten: strings.HasSuffix(word, "unwritten"), SingleFile: strings.HasSuffix(word, "file")}
		if strings.HasPrefix(word, "shop_") {
			f.Stack = "shop"
		}
		switch word[0] {
		case '@':
			m = mount.Mount{Type: mount.TypeVolume, Target: word[1:]}
			f.Name, f.Kind = volume.UnnamedName(name, 1, m.Target), string(volume.Unnamed)
		case '/':
			m.Type, f.Kind = mount.TypeBind, string(volume.Bind)
		}
		if word == "/shop/init" {
			m.Target = "/docker-entrypoint-initdb.d"
		}
		if project.Within(word, "/shop") {
			w.commit(volumes.RecordFolder("shop", word))
		}
		container.Mounts = append(container.Mounts, m)
		found = append(found, f)
	}
	spec, err := json.Marshal(swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: name, Labels: labels}, TaskTemplate: swarm.TaskSpec{ContainerSpec: container},
		Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(1))}},
	})
	w.must(err)
	id := api.NewID()
	task := api.TaskID(id, 1, "", 1)
	w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: id, Name: name, SpecJson: spec}}})
	w.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: id, Revision: 1, Items: []*api.TaskCreate_Item{{Slot: 1, Generation: 1}}}}})
	w.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{"n"}}}})
	w.withCatalog(func(_ store.WriteTx, c *volumes.Catalog) {
		c.Claim(&volumepb.ClaimRequest{NodeId: "n", TaskId: task, Start: true, Found: found})
	})
}

func TestRetentionFindsTheBackupsOfALongPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		path := "/shop" + strings.Repeat("/a folder", 200)
		w.commit(StackDefaults.Put("shop", backup.Settings{"to": "nas", "schedule": "@hourly", "keep": "2"}))
		w.runService("web", path)
		w.play("schedule=off lead 4h =03:00,04:00 stop")
	})
}

func TestALowerKeepDeletesWhatWasCounted(t *testing.T) {
	for keep, want := range map[string]int{"1m": 5, "3": 3, "150m": 2, "7d": 0} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.play("lead 250m stop =00:05,01:00,02:00,03:00,04:00")
			var lowered []LowerKeep
			var next *job
			former := newWorld(t)
			w.do("keep=" + keep)
			w.must(former.Store.View(func(before store.ReadTx) {
				w.must(w.Store.View(func(after store.ReadTx) {
					lowered = LowerKeeps(before, after, "")
					next = jobs(after)[0]
				}))
			}))
			found, err := w.survey(t.Context(), backup.Selection{}, everyTarget)
			w.must(err)
			counted, total := lowered[0].count(found.History, time.Now())
			_, err = w.runInTurn(t.Context(), next)
			w.must(err)
			deleted := total + 1 - len(strings.Split(w.node.times(), ","))
			if counted != want || deleted != want {
				t.Errorf("keep %s: counted %d, deleted %d, want %d", keep, counted, deleted, want)
			}

			w.do("down")
			deletions, uncounted, err := CountDeletions(t.Context(), w.Env, lowered)
			if err != nil || len(deletions) != 0 || len(uncounted) != 1 {
				t.Errorf("with the target down: %v, %v, %v, want one warning", deletions, uncounted, err)
			}
		})
	}
}

func TestARetentionShorterThanTheSchedule(t *testing.T) {
	for _, row := range []struct {
		schedule, keep string
		short          bool
	}{
		{"@daily", "1m", true}, {"@weekly", "6d", true}, {"@daily", "1d", false}, {"@daily", "1", false},
		{"off", "1m", false}, {"@monthly", "30d", false}, {"0 3 * * 1-5", "2d", false},
	} {
		policy := backup.Settings{"schedule": row.schedule, "keep": row.keep}.Policy("v")
		if got := keepsOnlyNewest(policy, time.Unix(1e9, 0)); got != row.short {
			t.Errorf("got %v, want %+v", got, row)
		}
	}
}

func TestWhatIsSaidOfAShortRetention(t *testing.T) {
	for _, test := range []struct {
		keep       string
		namesUnitM bool
	}{
		{"6m", true}, {"10m", true}, {"2s", false}, {"1m30s", false}, {"10h", false}, {"1h30m", false}, {"6d", false},
	} {
		t.Run(test.keep, func(t *testing.T) {
			keep, err := backup.ParseKeep(test.keep)
			if err != nil {
				t.Fatal(err)
			}

			if got := asWritten(keep); got != test.keep {
				t.Errorf("it is printed as %s", got)
			}
			if got := adviceOnShortKeep(keep); strings.Contains(got, "means minutes") != test.namesUnitM {
				t.Errorf("the advice is %q", got)
			}
		})
	}
}

func TestWhichTargetsMayShareADisk(t *testing.T) {
	for _, row := range []struct{ url, nodes, want string }{
		{"/b", "n", "/b"}, {"/b", "m", ""}, {"/b", "n m", ""}, {"restic:/r", "", "/r"}, {"restic:local:/r", "", "/r"},
		{"restic:sftp:host:/r", "", ""}, {"s3://b/", "", ""},
	} {
		stored := target{Target: backup.Target{URL: row.url, Nodes: strings.Fields(row.nodes)}}
		if got := stored.directoryOn("n"); got != row.want {
			t.Errorf("got %q, want %+v", got, row)
		}
	}
}

func TestARestoreIsAdvisedOnlyWithABackup(t *testing.T) {
	at := time.Unix(1e9, 0)
	for _, row := range []struct {
		saved string
		save  track
		want  bool
	}{
		{"/shop/up", track{Good: at}, true}, {"/shop/up", track{Tried: at}, false}, {"up", track{Good: at}, false},
	} {
		w := newWorld(t)
		j := job{Policy: backup.Policy{To: "nas"}, policies: []backup.Policy{{Volume: row.saved}}, service: &store.Service{}}
		w.commit(states.Put(j.keys()[0], state{Save: row.save}))
		w.must(w.Store.View(func(tx store.ReadTx) {
			if got := volumes.Open(tx, nil).WaysOut("/shop/up", &api.NodeRecord{Status: &api.NodeStatus{State: "down"}}); strings.Contains(got, "skein backup restore /shop/up") != row.want {
				t.Errorf("%+v: %s", row, got)
			}
		}))
	}
}
