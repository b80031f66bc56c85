package deploy

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

const keptReplicasNote = `service shop_web stays scaled to 5, as set by hand: return to the file's number with "skein scale shop_web=2"`

func (c *cluster) webReplicas() uint64 { return *c.service("web").Spec.Mode.Replicated.Replicas }

// playReplicas is play with two further steps: a stack as 0.16.0 has stored it, and a rollback to a numbered revision.
func (c *cluster) playReplicas(script string) {
	for step := range strings.SplitSeq(script, "; ") {
		switch step {
		case "as-0.16":
			c.must(c.store.Update(c.Context(), forgetFileReplicas))
		case "rollback-to-1":
			c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		default:
			c.play(step)
		}
	}
}

func forgetFileReplicas(tx store.WriteTx) error {
	for _, rec := range ledger.History(tx, "shop") {
		content := ledger.Revisions.Get(tx, rec.ID).Value
		for name, svc := range content.Services {
			svc.FileReplicas = nil
			content.Services[name] = svc
		}
		tx.Add(ledger.Revisions.Put(rec.ID, content))
	}
	return nil
}

func TestADeployKeepsMoreReplicasThatWereSetByHand(t *testing.T) {
	const launch = "deploy a replicas=2; scale 5; "

	for _, test := range []struct {
		name, script string
		want         uint64
	}{
		{"twice", launch + "deploy b replicas=2; deploy c replicas=2", 5},
		{"a lower number", "deploy a replicas=2; scale 1; deploy b replicas=2", 2},
		{"zero", "deploy a replicas=2; scale 0; deploy a replicas=2", 2},
		{"a file that says zero", "deploy a replicas=0; scale 1; deploy b replicas=0", 1},
		{"scaled down again", launch + "deploy b replicas=2; scale 3; deploy c replicas=2", 3},

		{"the file changes", launch + "deploy b replicas=3", 3},
		{"the file changes after the number was kept", launch + "deploy b replicas=2; deploy c replicas=3", 3},
		{"the file catches up, and goes back", launch + "deploy a replicas=5; deploy a replicas=2", 2},
		{"the file gains the line", "deploy a; scale 5; deploy b replicas=1", 1},
		{"the file loses the line", launch + "deploy b", 1},
		{"scaled to what an earlier file had", "deploy a replicas=5; deploy b replicas=2; scale 5; deploy c replicas=2", 5},

		{"a deploy that fails", launch + "deploy sick replicas=2", 5},
		{"an edit that was rolled back is tried again", launch + "deploy sick replicas=3; deploy b replicas=3", 3},
		{"an edit that was rolled back is given up", launch + "deploy sick replicas=3; deploy b replicas=2", 5},
		{"an edit that never came to the service", launch + "deploy b replicas=3 db=sick after=db failure=pause; deploy c replicas=3", 3},
		{"an edit that went back with a later failure", "deploy a replicas=5; deploy sick replicas=2 failure=pause; deploy crash replicas=2; deploy b replicas=2", 2},
		{"an edit that the service's rollback has undone", "deploy a replicas=5; deploy b replicas=2; service-rollback; deploy c replicas=2", 2},

		{"a rollback", launch + "deploy b replicas=2; rollback", 5},
		{"after a rollback", launch + "deploy b replicas=2; rollback; deploy c replicas=2", 5},
		{"after the rollback of an edit", launch + "deploy b replicas=3; rollback; deploy c replicas=2", 5},
		{"that edit again", launch + "deploy b replicas=3; rollback; deploy b replicas=3", 3},
		{"after a rollback to an update by hand", launch + "update b; deploy c replicas=2; rollback; deploy d replicas=2", 5},
		{"after the service's rollback", launch + "deploy b replicas=2; service-rollback; deploy c replicas=2", 5},

		{"one replica from a client that does not say whether the file names it", "deploy a replicas=1; scale 5; as-released; deploy b replicas=1", 5},
		{"deployed by 0.16.0", launch + "as-0.16; deploy b replicas=2; deploy c replicas=2", 5},
		{"deployed by 0.16.0, and the file changes", launch + "as-0.16; deploy b replicas=3", 3},
		{"after a rollback to a revision of 0.16.0", launch + "as-0.16; deploy b replicas=2; rollback-to-1; deploy c replicas=2", 5},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playReplicas(test.script)
				if got := c.webReplicas(); got != test.want {
					c.Errorf("%s: got %d replicas, want %d", test.script, got, test.want)
				}
			})
		})
	}
}

func TestEachPlanNotesKeptReplicas(t *testing.T) {
	inCluster(t, func(c *cluster) {
		onePerNode := with(`"TaskTemplate":{"Placement":{"MaxReplicas":1}}`)
		c.deploy(shop(app("web", "a", replicas(2), onePerNode)), project.Succeeded)
		c.play("scale 5") // The cluster has four nodes.

		for _, image := range []string{"b", "c"} {
			file := shop(app("web", image, replicas(2), onePerNode))
			plan := c.plan(file)
			if !slices.Contains(plan.Notices, project.PlanNotice{Severity: project.Informs, Text: keptReplicasNote}) {
				c.Errorf("the plan for %s has the notices %+v", image, plan.Notices)
			}

			// That is what --strict refuses.
			unfit := 0
			for _, tasks := range plan.Changes[0].Tasks {
				if tasks.Unfit != "" {
					unfit += tasks.Count
				}
			}
			if unfit > plan.Changes[0].AlreadyUnfit {
				c.Errorf("the replica without a node counts against the deploy: %+v", plan.Changes[0])
			}
			c.deploy(file, project.Succeeded)
		}
	})
}

func TestVariablesCarryTheReplicasOfTheFileOn(t *testing.T) {
	inCluster(t, func(c *cluster) {
		deploy := func(image, password string) {
			file := c.fromFiles(image, password)
			replicas(2)(&file.Services[2])
			c.deploy(file, project.Succeeded)
		}
		deploy("a", "old")
		c.play("scale 5")
		c.changeVariables(settingOf("PASS", "new"))

		deploy("b", "new")
		c.play("rollback") // It returns to the change of variables.
		deploy("c", "new")
		c.webHas("c x5 [URL=pg://new@db] new")
	})
}

func TestStackDeployWritesTheReplicasOfItsFile(t *testing.T) {
	inCluster(t, func(c *cluster) {
		file := shop(app("web", "a", replicas(2)))
		file.RunJobs = true
		c.deploy(file, project.Succeeded)
		c.play("scale 5")

		c.deploy(file, project.Succeeded)
		if got := c.webReplicas(); got != 2 {
			c.Errorf("got %d replicas", got)
		}
	})
}

func TestTheReplicasWhenAutoscalingBeginsAndEnds(t *testing.T) {
	autoscale := with(`"Labels":{"skein.autoscale.min":"2","skein.autoscale.max":"6","skein.autoscale.cpu":"0.5"}`)

	for _, test := range []struct {
		name          string
		before, after []option
		byHand        int
		want          uint64
	}{
		{name: "in place of the line", before: []option{replicas(2)}, after: []option{autoscale}, want: 2},
		{name: "in place of a higher number", before: []option{replicas(4)}, after: []option{autoscale}, want: 4},
		{name: "in place of a number above max", before: []option{replicas(8)}, after: []option{autoscale}, want: 6},
		{name: "without any number", after: []option{autoscale}, want: 2},
		{name: "with a number below min", before: []option{replicas(3)}, after: []option{autoscale, replicas(1)}, want: 2},
		{name: "with a new number", before: []option{replicas(4)}, after: []option{autoscale, replicas(3)}, want: 3},
		{name: "after scaling by hand", before: []option{replicas(2)}, byHand: 5, after: []option{autoscale, replicas(2)}, want: 5},
		{name: "it ends", before: []option{autoscale, replicas(1)}, after: []option{replicas(1)}, want: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "a", test.before...)), project.Succeeded)
				if test.byHand > 0 {
					c.play(fmt.Sprint("scale ", test.byHand))
				}

				file := shop(app("web", "a", test.after...))
				c.deploy(file, project.Succeeded)
				if got := c.webReplicas(); got != test.want {
					c.Errorf("got %d replicas, want %d", got, test.want)
				}

				if again := c.plan(file); len(again.Changes) > 0 || len(again.Notices) > 0 {
					c.Errorf("the same file plans %+v, and says %q", again.Changes, again.Warnings)
				}
			})
		})
	}
}

// lookUpNoHost is the resolver of the tests' cluster.
func lookUpNoHost(_ context.Context, host string) ([]string, error) {
	return nil, &net.DNSError{Name: host, IsNotFound: true}
}

func TestAMetricURLThatNamesAService(t *testing.T) {
	metric := with(`"Labels":{"skein.autoscale.max":"4","skein.autoscale.metric.url":"http://shop_web/queue","skein.autoscale.metric.target":"9"}`)
	file := shop(app("worker", "a", metric), app("web", "a"))
	withoutMetric := shop(app("worker", "a"), app("web", "a"))

	inCluster(t, func(c *cluster) {
		c.refuses("apply", file, "use the route's host")

		// The tests' control server does not check it, as that of 0.16.0 did not.
		c.deploy(withoutMetric, project.Succeeded)
		c.editService("worker", metric)
		c.deploy(file, project.Succeeded)

		c.deploy(withoutMetric, project.Succeeded)
		c.play("rollback")
	})
}
