package apps

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
	"skein/manager/store/storetest"
)

// workerHistory plays the changes and crashes of the service "worker" in the stack "shop". Its judge looks after each, as alerts do.
type workerHistory struct {
	*cluster
	judge          *Judge
	image, label   string
	deploys        []uint64
	tasks, crashes uint32
}

func (h *workerHistory) look() { h.judge.find(h.now) }

func (h *workerHistory) wait(d time.Duration) {
	h.now = h.now.Add(d)
	h.look()
}

func (h *workerHistory) write(note string) {
	const format = `{"Name":"worker","Labels":{%q:"shop","team":%q},"Mode":%s,"TaskTemplate":{"ContainerSpec":{"Image":%q}}}`
	record := &api.ServiceRecord{Id: "worker", Note: note, SpecJson: fmt.Appendf(nil, format, api.StackLabel, h.label, modes["db"], h.image)}
	storetest.Commit(h.t, h.store, &api.Change{Kind: &api.Change_PutService{PutService: record}})
	h.look()
}

// update gives the worker another image, and a task that has not crashed yet.
func (h *workerHistory) update(note string) {
	h.image += "1"
	h.crashes = 0
	h.write(note)
	h.startTask()
}

// recordDeploy adds a deploy to the stack's history, and returns the note of its writes.
func (h *workerHistory) recordDeploy(source string, state project.State) (note string) {
	h.now = h.now.Add(time.Second)
	number := uint64(len(h.deploys) + 1)
	h.deploys = append(h.deploys, number)

	record := ledger.Record{ID: project.ID("shop", number), Stack: "shop", Revision: number, Source: source, State: state, Started: h.now}
	_, err := h.store.Update(h.t.Context(), func(tx store.WriteTx) error {
		stack := ledger.Stacks.Get(tx, "shop").Value
		stack.Revisions = slices.Clone(h.deploys)
		tx.Add(ledger.Stacks.Put("shop", stack))
		record.Save(tx)
		return nil
	})
	if err != nil {
		h.t.Fatal(err)
	}
	return revisionnote.DeployPrefix + record.ID
}

func (h *workerHistory) deploy() { h.update(h.recordDeploy(project.FromProject, project.Succeeded)) }

func (h *workerHistory) newestTask() (id string) {
	h.store.View(func(tx store.ReadTx) {
		newest, _ := tx.NewestTask("worker", 1, "n1")
		id = newest.ID()
	})
	return id
}

func (h *workerHistory) startTask() {
	if h.tasks > 0 {
		h.reportTask(h.newestTask(), api.TaskShutdown)
	}

	var revision uint64
	h.store.View(func(tx store.ReadTx) { revision = tx.Service("worker").Revision })

	h.tasks++
	item := &api.TaskCreate_Item{Slot: 1, NodeId: "n1", Generation: h.tasks, Restarts: &api.Restarts{Attempts: uint64(h.crashes)}}
	storetest.Commit(h.t, h.store, createTask("worker", revision, item))
	h.reportTask(h.newestTask(), api.TaskRunning)
	h.look()
}

// crash ends so many tasks, each after the same time.
func (h *workerHistory) crash(times int, life time.Duration) {
	for range times {
		h.wait(life)
		h.reportTask(h.newestTask(), api.TaskFailed)
		h.crashes++
		h.startTask()
	}
}

func (h *workerHistory) loop() { h.crash(3, 15*time.Second) }

func TestTheCauseOfACrashLoop(t *testing.T) {
	const blamesDeploy = "Likely cause: the last deploy, shop.2. If it worked before: skein rollback shop"

	for _, test := range []struct {
		name string
		play func(h *workerHistory) // It follows the first deploy.
		want string
	}{
		{name: "it began with the deploy", want: blamesDeploy, play: func(h *workerHistory) {
			h.deploy()
			h.loop()
		}},
		{name: "it has gone on for hours", want: blamesDeploy, play: func(h *workerHistory) {
			h.deploy()
			h.crash(40, 4*time.Minute)
		}},
		{name: "it began with an update by hand", want: "Likely cause: its last update. If it worked before: skein rollback shop", play: func(h *workerHistory) {
			h.update("")
			h.loop()
		}},
		{
			name: "it began with a variable",
			want: "Likely cause: the last deploy, shop.2. Variables were changed. The values: skein stack diff --show-credentials shop 2. " +
				"To correct one: skein env set --stack shop NAME=VALUE",
			play: func(h *workerHistory) {
				h.update(h.recordDeploy(project.FromEnv, project.Succeeded))
				h.loop()
			},
		},
		{name: "there is no earlier version", play: (*workerHistory).loop},
		{name: "it began before the deploy", play: func(h *workerHistory) {
			h.wait(time.Hour)
			h.loop()
			h.deploy()
			h.loop()
		}},
		{name: "it began long after the deploy", play: func(h *workerHistory) {
			h.deploy()
			h.wait(20 * time.Minute)
			h.loop()
		}},
		{name: "it ended, and another began later", play: func(h *workerHistory) {
			h.deploy()
			h.loop()
			h.wait(time.Hour)
			h.loop()
		}},
		{name: "the last deploy changed another service", play: func(h *workerHistory) {
			h.deploy()
			h.recordDeploy(project.FromProject, project.Succeeded)
			h.loop()
		}},
		{name: "a deploy of another service followed an update by hand", play: func(h *workerHistory) {
			h.update("")
			h.recordDeploy(project.FromProject, project.Succeeded)
			h.loop()
		}},
		{name: "the deploy changed only a label", play: func(h *workerHistory) {
			h.label = "billing"
			h.write(h.recordDeploy(project.FromProject, project.Succeeded))
			h.loop()
		}},
		{name: "the deploy may still roll back", play: func(h *workerHistory) {
			h.update(h.recordDeploy(project.FromProject, project.Running))
			h.loop()
		}},
		{name: "the last deploy was a rollback", play: func(h *workerHistory) {
			h.update(h.recordDeploy(project.FromRollback, project.Succeeded))
			h.loop()
		}},
		{name: "the deploy was rolled back", play: func(h *workerHistory) {
			h.recordDeploy(project.FromProject, project.RolledBack)
			h.update(revisionnote.DeployRollbackPrefix + "shop.2")
			h.loop()
		}},
		{name: "a new leader has not seen the service before the deploy", play: func(h *workerHistory) {
			h.deploy()
			h.judge.crashes.release()
			h.loop()
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 0)
			h := &workerHistory{cluster: c, judge: c.newJudge(), image: "app:"}
			h.deploy()
			test.play(h)

			report, err := h.judge.ReportWithAdvice(t.Context(), h.now)
			if err != nil {
				t.Fatal(err)
			}

			i := slices.IndexFunc(report.Conditions, func(c health.Condition) bool { return c.Code == health.CrashLoop })
			if i < 0 {
				t.Fatalf("no crash loop: %+v", report.Conditions)
			}
			if got := report.Conditions[i].Fix; got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
