package deploy

import (
	"slices"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/store"
)

func TestWhichHooksMayRunAgainAfterARestore(t *testing.T) {
	type action func(*cluster)
	release := func(db, migrate, web string, want project.State) action {
		return func(c *cluster) {
			c.deploy(shop(app("db", db), app("migrate", migrate, hook("before"), after("db", project.Healthy)), app("web", web)), want)
			time.Sleep(time.Minute)
		}
	}
	byHand := func(script string) action {
		return func(c *cluster) { c.play(script) }
	}
	second := release("v1", "v2", "v2", project.Succeeded)
	failsBeforeHook := release("sick", "v3", "v3", project.RolledBack)

	for _, test := range []struct {
		name               string
		sinceBackup        []action
		inForce, abandoned bool
	}{
		{name: "no deploy"},
		{name: "a good release", sinceBackup: []action{second}, inForce: true},
		{name: "an update by hand", sinceBackup: []action{second, byHand("update v3")}, inForce: true},
		{name: "a later release fails before its hook", sinceBackup: []action{second, failsBeforeHook}, inForce: true},
		{name: "the hook fails", sinceBackup: []action{release("v1", "crash", "v2", project.RolledBack)}, abandoned: true},
		{name: "an automatic rollback after a good release", sinceBackup: []action{second, release("v1", "v3", "crash", project.RolledBack)}, abandoned: true},
		{name: "a rollback of the stack", sinceBackup: []action{second, byHand("rollback")}, abandoned: true},
		{name: "a rollback of the service", sinceBackup: []action{second, byHand("service-rollback")}, abandoned: true},
		{name: "a rollback by Docker that a deploy has recorded", sinceBackup: []action{second, byHand("docker-rollback"), failsBeforeHook}, abandoned: true},
		{name: "a fix after the rollback", sinceBackup: []action{second, byHand("rollback"), release("v1", "v3", "v3", project.Succeeded)}, inForce: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				release("v1", "v1", "v1", project.Succeeded)(c)
				backedUp := time.Now()
				for _, act := range test.sinceBackup {
					act(c)
				}

				var inForce, abandoned []string
				c.store.View(func(tx store.ReadTx) { inForce, abandoned = HooksRunSince(tx, "shop", backedUp) })
				if slices.Contains(inForce, "shop_migrate") != test.inForce || slices.Contains(abandoned, "shop_migrate") != test.abandoned {
					c.Errorf("in force: %v, abandoned: %v", inForce, abandoned)
				}
			})
		})
	}
}
