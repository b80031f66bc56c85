package deploy

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/data/volumeserver"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/reason"
)

// initNodes take the place of the rig's nodes, and run the service db as the official entrypoint does. Its variable INIT says how:
//
//	ok, broken   the script works, or fails after a second
//	checked      it fails before a health check has passed
//	slow         it fails after the task has passed its monitor time
//	no-password  every start fails, after it has made a folder
//	stopped      a person stops the container during the script
//	later        the script works, and the server crashes after a minute
type initNodes struct {
	*cluster
	files map[string]volumeFiles // by volume
	ends  map[string]taskEnd     // by task
}

type volumeFiles int

const (
	noFiles volumeFiles = iota
	onlyAFolder
	aDatabase
)

type taskEnd struct {
	at    time.Time
	cause reason.Cause
}

func (c *cluster) playEntrypoints() {
	c.mu.Lock()
	c.silent = map[string]bool{"n0": true, "n1": true, "n2": true, "n3": true}
	c.mu.Unlock()

	server := volumeserver.New(feature.Env{Store: c.store, Log: slog.New(slog.DiscardHandler)})
	go func() { _ = server.Feature().Lead(c.Context()) }()

	nodes := initNodes{cluster: c, files: map[string]volumeFiles{}, ends: map[string]taskEnd{}}
	go func() {
		for ticks := time.Tick(250 * time.Millisecond); c.Context().Err() == nil; {
			_, _ = c.store.Update(c.Context(), nodes.step)
			select {
			case <-ticks:
			case <-c.Context().Done():
			}
		}
	}()
}

func (n initNodes) step(tx store.WriteTx) error {
	catalog := volumes.Open(tx, nil)
	for _, cp := range catalog.All() {
		if cp.Switch != nil {
			n.files[cp.Name] = noFiles
			catalog.Report(&volumepb.ReportRequest{NodeId: cp.Node, Found: []*volumepb.Found{n.find(catalog, cp.Name, cp.Node)}})
		}
	}

	tx.EachTask(func(ref store.TaskRef) bool {
		t := ref.Task()
		report := nextReport(tx, ref)
		if report == nil {
			report = n.reportOfRunning(tx, t)
		} else if api.TaskState(report.State) == api.TaskRunning {
			report = n.start(tx, catalog, t)
		}

		if report != nil {
			report.TaskId, report.NodeId = t.ID, t.NodeID
			report.Ran = max(report.Ran, t.Status.GetRan())
			tx.Add(&api.Change{Kind: &api.Change_ReportTask{ReportTask: report}})
		}
		return true
	})
	tx.Add(catalog.Changes()...)
	return nil
}

func (n initNodes) reportOfRunning(tx store.ReadTx, t *store.Task) *api.TaskReport {
	if end, ends := n.ends[t.ID]; ends && t.State == api.TaskRunning && time.Now().After(end.at) {
		return exitBy(end.cause)
	}

	confirmation, _ := orchestrator.DueReport(tx, t, time.Now().UnixNano())
	return confirmation
}

func exitBy(cause reason.Cause) *api.TaskReport {
	why := reason.Reason{Code: reason.Exited, Cause: cause}
	return &api.TaskReport{State: uint32(api.TaskFailed), ExitCode: 3, Err: "non-zero exit (3)", Reason: why.Encode()}
}

func (n initNodes) find(catalog *volumes.Catalog, name, node string) *volumepb.Found {
	found := &volumepb.Found{Name: name, Kind: string(volume.Named), Id: name, Generation: 1, Empty: n.files[name] == noFiles}
	if cp := catalog.On(name, node); cp != nil {
		found.Id, found.Generation = cp.Stamp.ID, cp.Stamp.Generation
	}
	return found
}

// start returns nil while the leader has the task wait.
func (n initNodes) start(tx store.ReadTx, catalog *volumes.Catalog, t *store.Task) *api.TaskReport {
	running := &api.TaskReport{State: uint32(api.TaskRunning)}
	svc := tx.Service(t.ServiceID)
	if svc.Name != "shop_db" {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.ran = append(n.ran, svc.Name)
		return running
	}

	container := svc.Revs[t.Revision].TaskTemplate.ContainerSpec
	name := container.Mounts[0].Source
	claim := &volumepb.ClaimRequest{NodeId: t.NodeID, TaskId: t.ID, Start: true, Found: []*volumepb.Found{n.find(catalog, name, t.NodeID)}}
	if catalog.Claim(claim).Wait != "" {
		return nil
	}
	if n.files[name] == aDatabase {
		return running
	}

	n.files[name] = aDatabase
	switch strings.TrimPrefix(container.Env[0], "INIT=") {
	case "broken":
		n.ends[t.ID] = taskEnd{at: time.Now().Add(time.Second)}
	case "checked":
		return exitBy(reason.ByApp)
	case "slow":
		n.ends[t.ID] = taskEnd{at: time.Now().Add(8 * time.Second)}
	case "later":
		n.ends[t.ID] = taskEnd{at: time.Now().Add(time.Minute)}
	case "stopped":
		n.ends[t.ID] = taskEnd{at: time.Now().Add(time.Second), cause: reason.ByOperator}
	case "no-password":
		n.files[name] = onlyAFolder
		n.ends[t.ID] = taskEnd{at: time.Now()}
	}
	return running
}

func initialized(name, init string, options ...option) project.Service {
	env := with(`"TaskTemplate":{"ContainerSpec":{"Env":["INIT=%s"]}}`, init)
	return app("db", "postgres:17", append(options, env, storedIn(name+":/var/lib/postgresql/data"))...)
}

const (
	crashedInInit = "shop_db crashed in its first start on volume pg"
	stopsDatabase = "skein scale shop_db=0"
)

func (c *cluster) wantMark(file project.Project, want bool) {
	c.Helper()
	isOfInit := func(n project.PlanNotice) bool { return n.Refuses && n.Code == project.RiskFailedInit }
	if plan := c.plan(file); slices.ContainsFunc(plan.Notices, isOfInit) != want {
		c.Fatalf("want a refusal for a failed init: %v, got %s", want, ledger.Encode(plan.Notices))
	}
}

// resetVolume returns when the node has emptied the volume.
func (c *cluster) resetVolume(name string) {
	c.Helper()
	c.must(c.store.Update(c.Context(), func(tx store.WriteTx) error {
		catalog := volumes.Open(tx, nil)
		_, err := catalog.Reset(volume.Request{Name: name}, time.Now())
		tx.Add(catalog.Changes()...)
		return err
	}))
	time.Sleep(time.Second) // virtual
}

func TestWhichFirstStartsFailADeploy(t *testing.T) {
	ownScript := with(`"TaskTemplate":{"ContainerSpec":{"Args":["/start-replica"]}}`)
	member := with(`"Labels":{"skein.member-of":"pg"}`)
	slowVerdict := with(`"UpdateConfig":{"Monitor":%d}`, 20*time.Second)

	for _, test := range []struct {
		name  string
		db    project.Service
		fails bool
	}{
		{name: "a script that works", db: initialized("pg", "ok")},
		{name: "a script that fails", db: initialized("pg", "broken"), fails: true},
		{name: "it fails late, but before the verdict", db: initialized("pg", "slow", slowVerdict), fails: true},
		{name: "a crash after the verdict", db: initialized("pg", "later")},
		{name: "a person stops the task", db: initialized("pg", "stopped")},
		{name: "an own script", db: initialized("pg", "broken", ownScript)},
		{name: "a member", db: initialized("pg", "broken", member)},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playEntrypoints()

				if test.fails {
					c.deploy(shop(test.db), project.Failed, crashedInInit)
				} else {
					c.deploy(shop(test.db), project.Succeeded)
				}

				time.Sleep(2 * time.Minute) // virtual
				c.wantMark(shop(test.db), test.fails)
			})
		})
	}
}

func TestTheStepsAfterAFailedInit(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playEntrypoints()
		failed := c.deploy(shop(initialized("pg", "broken")), project.Failed, stopsDatabase, "skein volume reset pg")

		c.store.View(func(tx store.ReadTx) {
			if quoted := tx.Task(failed.Cause.Task); quoted.State != api.TaskFailed || !strings.HasPrefix(failed.Cause.Logs[0], quoted.ID) {
				t.Errorf("it quotes %q of a task that is %s", failed.Cause.Logs[0], quoted.State)
			}
		})

		mended := shop(initialized("pg", "ok"))
		c.wantMark(mended, true)

		c.send(initialized("pg", "broken", replicas(0)))
		time.Sleep(time.Minute)
		c.wantMark(mended, true)
		c.resetVolume("pg")

		if result := c.deploy(mended, project.Succeeded); result.Services[0].Ready != 1 {
			t.Errorf("the database has not started: %s", ledger.Encode(result))
		}
		c.wantMark(mended, false)
	})
}

func TestAnInitThatFailsAgainOutsideADeploy(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playEntrypoints()
		broken := shop(initialized("pg", "broken"))
		c.deploy(broken, project.Failed, crashedInInit)

		c.send(initialized("pg", "broken", replicas(0)))
		time.Sleep(time.Minute)
		c.resetVolume("pg")
		c.wantMark(broken, false)

		c.send(initialized("pg", "broken", replicas(1)))
		time.Sleep(time.Minute)
		c.must(c.control.RemoveService(c.Context(), &api.RemoveRequest{Ref: "shop_db"})) // Only the leader's loop has seen its tasks.
		c.wantMark(broken, true)
	})
}

func TestAFailedInitIsAllowedOnce(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playEntrypoints()
		file := shop(initialized("pg", "broken"))
		c.deploy(file, project.Failed, crashedInInit)

		c.deployAllowing(file, project.Succeeded, "pg")
		c.deploy(file, project.Succeeded)
	})
}

func TestTheRepairOfAMissingPassword(t *testing.T) {
	for _, test := range []struct {
		name, init string
		want       project.State
	}{
		{name: "passes", init: "ok", want: project.Succeeded},
		{name: "has a script that fails", init: "broken", want: project.Failed},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playEntrypoints()
				c.deploy(shop(initialized("pg", "no-password")), project.Failed, "non-zero exit")

				repair := shop(initialized("pg", test.init))
				result := c.deploy(repair, test.want)
				if isMarked := test.want == project.Failed; isMarked && !strings.Contains(result.Cause.Message, crashedInInit) {
					t.Errorf("the cause is %q", result.Cause.Message)
				}
				c.wantMark(repair, test.want == project.Failed)
			})
		})
	}
}

func TestAFailedInitOutlastsItsRollback(t *testing.T) {
	for _, test := range []struct {
		name   string
		before project.Service
	}{
		{name: "the service is removed", before: app("web", "v1")},
		{name: "it returns to its former volume", before: initialized("old", "ok")},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playEntrypoints()
				c.deploy(shop(test.before), project.Succeeded)

				result := c.await(c.applyAllowing(shop(initialized("pg", "broken")), "old"), project.RolledBack, crashedInInit)
				if strings.Contains(result.Cause.Message, stopsDatabase) {
					t.Errorf("no task is left on that volume, but the cause is %q", result.Cause.Message)
				}

				c.wantMark(shop(test.before), false)
				c.wantMark(shop(initialized("pg", "ok")), true)
			})
		})
	}
}

func TestNoHookStartsOnHalfADatabase(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.playEntrypoints()
		migrate := app("migrate", "v1", hook("before"), after("db", project.Healthy))
		c.deploy(shop(initialized("pg", "checked"), migrate), project.Failed, crashedInInit)

		if ran := c.takeRuns(); ran != "" {
			t.Errorf("%s has started", ran)
		}
	})
}
