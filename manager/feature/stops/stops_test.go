package stops

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/previewstate"
)

type file = []project.Service

var (
	pair  = file{app("db", ""), app("web", "", "db")}
	chain = file{app("db", ""), app("shop", "", "db"), app("web", "", "shop")}
)

func TestOrder(t *testing.T) {
	const roundTrip = "-web -shop -db +db +shop +web"
	withHook := file{app("db", ""), app("migrate", `"Labels":{"skein.hook":"before"}`, "db"), app("web", "", "migrate")}

	for _, tt := range []struct {
		name         string
		file         file
		database     fault
		script, want string
	}{
		{name: "both ways", file: chain, script: "stop 1h start", want: roundTrip},
		{name: "repeats", file: chain, script: "start stop 1s stop 9s stop start 1s start 9s start", want: roundTrip},
		{name: "new leaders", file: chain, script: "stop leader 1s leader 9s leader 9s start leader 1s leader", want: roundTrip},
		{name: "a start during a stop", file: chain, script: "stop start", want: "-web +web"},
		{name: "a stop during a start", file: chain, script: "stop 9s start stop", want: "-web -shop -db -db"},
		{name: "through a hook, which is not repeated", file: withHook, script: "stop 9s start", want: "-web -db +db +web"},
		{name: "a reboot has ended a task", file: pair, database: reboots, script: "stop 9s start", want: "-web +db +web"},
		{name: "a dependency hangs", file: pair, database: hangs, script: "stop 9s start 110s ?running,waiting", want: "-web -db +web"},
		{
			name: "progress", file: pair, want: "-web -db +db +web",
			script: "stop ?waiting,running 9s ?succeeded,succeeded start ?running,waiting 20s ?succeeded,succeeded",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, tt.file, func(c *cluster) {
				c.faults["db"] = tt.database
				c.play(tt.script + " 1m")

				if got := strings.Join(c.events, " "); got != tt.want {
					c.Errorf("got %q, want %q", got, tt.want)
				}
			})
		})
	}
}

func TestWhatReturns(t *testing.T) {
	const noRestart = `"TaskTemplate":{"RestartPolicy":{"Condition":"none"}}`

	for _, tt := range []struct {
		name, fields string
		before       func(*cluster)
		want         string
	}{
		{name: "no restart policy", fields: noRestart, want: "web.1"},
		{name: "global", fields: `"Mode":{"Global":{}}`, want: "web.0 web.0"},
		{name: "global without a restart policy", fields: `"Mode":{"Global":{}},` + noRestart, want: "web.0 web.0"},
		{name: "slots 1 and 3", fields: `"Mode":{"Replicated":{"Replicas":2}}`, before: swapSecondSlotForThird, want: "web.1 web.3"},
		{name: "crashes of long ago", before: crashForAWhile, want: "web.1"},
		{name: "a paused update", fields: pausing("start-first"), before: func(c *cluster) { c.play("web=bad") }, want: "web.1"},
		{
			name: "autoscaled", fields: `"Labels":{"skein.autoscale.max":"5","skein.autoscale.cpu":"50%"},"TaskTemplate":{"Resources":{"Limits":{"NanoCPUs":1000000000}}}`,
			before: func(c *cluster) { c.commit(adjusted.Scales.Put(c.service("web").Id, adjusted.Scale{Replicas: 3})) },
			want:   "web.1 web.2 web.3",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, file{app("web", tt.fields)}, func(c *cluster) {
				if tt.before != nil {
					tt.before(c)
				}
				c.play("2m")
				c.wantTasks(tt.want)

				for range 2 {
					c.play("stop 1m ?succeeded")
					c.wantTasks("")

					c.play("start ?running 1m ?succeeded")
					c.wantTasks(tt.want)
				}
			})
		})
	}
}

func pausing(order string) string {
	return `"UpdateConfig":{"Parallelism":1,"FailureAction":"pause","Order":"` + order + `"}`
}

func swapSecondSlotForThird(c *cluster) {
	web := c.service("web")
	second := &api.TaskDesire{Desired: uint32(api.TaskRemove)}
	c.store.View(func(tx store.ReadTx) { second.TaskIds = []string{tx.TasksBySlot(web.Id, 2, "")[0].ID} })
	third := &api.TaskCreate{ServiceId: web.Id, Revision: web.Revision, Items: []*api.TaskCreate_Item{{Slot: 3, Generation: 1}}}

	c.commit(&api.Change{Kind: &api.Change_DesireTasks{DesireTasks: second}}, &api.Change{Kind: &api.Change_CreateTasks{CreateTasks: third}})
}

func crashForAWhile(c *cluster) {
	c.faults["web"] = crashes
	c.play("1m")
	clear(c.faults)
}

func TestPausedUpdates(t *testing.T) {
	for _, tt := range []struct{ name, order, script, want string }{
		{"a second stop before its turn to start", "start-first", "web=bad 1m stop 1m start stop 1m start 1m", "db.1 web.1"},
		{"a later update does not go back to the stopped version", "stop-first", "stop 1m start 1m web=v2 1m web=bad 20s", "bad.1 db.1"},
		{"no old task was left", "stop-first", "web=bad 9s stop 1m start 20s ?succeeded,failed", "bad.1 db.1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, file{app("db", ""), app("web", pausing(tt.order), "db")}, func(c *cluster) {
				c.play(tt.script)
				c.wantTasks(tt.want)
			})
		})
	}
}

func wantRefusal(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a refusal with %q", err, want)
	}
}

func TestAStopIsRefused(t *testing.T) {
	for _, tt := range []struct {
		want   string
		before func(*cluster)
	}{
		{"is being deployed", func(c *cluster) { c.must(c.deploy(chain...)) }},
		{"is being updated", func(c *cluster) { c.play("web=v2 1s") }},
		{"is being restored", func(c *cluster) { c.isRestoring = true }},
		{"locked", func(c *cluster) { c.play("lock") }},
		{"is a preview", func(c *cluster) { c.commit(previewstate.Records.Put("shop", previewstate.Record{})) }},
	} {
		t.Run(tt.want, func(t *testing.T) {
			inCluster(t, pair, func(c *cluster) {
				tt.before(c)
				wantRefusal(c.T, c.post("stop", nil), tt.want)

				if c.progress().Stopped != nil {
					c.Error("the stack is stopped all the same")
				}
			})
		})
	}
}

func TestChangesOfAStoppedStackAreRefused(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*cluster) error
	}{
		{"deploy", func(c *cluster) error { return c.deploy(chain...) }},
		{"rollback", func(c *cluster) error { return c.post("rollback", project.Rollback{To: 1}) }},
		{"update", func(c *cluster) error { return c.update("web", "v2") }},
		{"create", func(c *cluster) error {
			_, err := c.control.CreateService(c.Context(), &api.CreateRequest{SpecJson: c.encode(app("other", "").Spec)})
			return err
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, pair, func(c *cluster) {
				c.play("stop")
				wantRefusal(c.T, tt.change(c), `"skein stack start shop"`)

				c.play("1m")
				c.wantTasks("")
			})
		})
	}
}

func TestADeployRepairsAStart(t *testing.T) {
	inCluster(t, pair, func(c *cluster) {
		c.faults["db"] = hangs
		c.play("stop 1m start 5s")

		c.must(c.deploy(app("db", `"TaskTemplate":{"ContainerSpec":{"Image":"mended"}}`), app("web", "", "db")))
		c.play("30s ?succeeded,succeeded")
		c.wantTasks("mended.1 web.1")
	})
}

func TestRemoval(t *testing.T) {
	for _, tt := range []struct {
		name   string
		remove func(*cluster)
	}{
		{"of the stack", func(c *cluster) {
			_, err := c.call("DELETE /skein/stacks/{id}", "shop", nil)
			c.must(err)
		}},
		{"service by service", func(c *cluster) {
			for _, svc := range pair {
				_, err := c.control.RemoveService(c.Context(), &api.RemoveRequest{Ref: svc.Spec.Name})
				c.must(err)
				c.play("5s")
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, pair, func(c *cluster) {
				c.play("stop 1m")
				tt.remove(c)
				wantRefusal(c.T, c.post("stop", nil), "not found")

				c.must(c.deploy(pair...))
				c.play("1m stop 1m")
				if got := strings.Join(c.events, " "); got != "-web -db +db +web -web -db" {
					c.Errorf("got %q, want a stop, a deploy and a stop", got)
				}
			})
		})
	}
}

func TestARotationWaitsForTheStart(t *testing.T) {
	const usesKey = `"TaskTemplate":{"ContainerSpec":{"Secrets":[{"SecretName":"shop_key","File":{"Name":"key","UID":"0","GID":"0"}}]}}`

	inCluster(t, file{app("web", usesKey)}, func(c *cluster) {
		before := c.service("web")
		c.play("stop 1m")

		_, err := c.call("POST /skein/secrets/{id}/update", "shop_key", rotation.Update{Data: []byte("two")})
		c.must(err)
		c.pass(time.Minute)
		c.wantTasks("")

		c.play("start 1m ?succeeded")
		c.store.View(func(tx store.ReadTx) {
			if tasks := tx.TasksByService(before.Id); len(tasks) != 2 || tasks[1].Revision == before.Revision {
				c.Errorf("tasks %v, want one more, with the new secret", tasks)
			}
		})
	})
}

func TestStartDoesNotRepeatAOneOffCommand(t *testing.T) {
	inCluster(t, file{app("web", "")}, func(c *cluster) {
		job := app("run", `"Labels":{"io.skein.run-like":"shop_web"},"Mode":{"ReplicatedJob":{}}`)
		_, err := c.control.CreateService(c.Context(), &api.CreateRequest{SpecJson: c.encode(job.Spec)})
		c.must(err)

		c.play("stop 9s start 1m")
		if got := strings.Join(c.events, " "); strings.Contains(got, "+run") || c.service("run") != nil {
			c.Errorf("the command has outlasted the stop: %s", got)
		}
		c.wantTasks("web.1")
	})
}
