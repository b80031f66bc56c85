package deploy

import (
	"testing"

	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
)

func TestTheBackupsOfAStackEndOnlyWithOff(t *testing.T) {
	inCluster(t, func(c *cluster) {
		expectTarget := func(after, want string) {
			c.store.View(func(tx store.ReadTx) {
				if got := backups.StackDefaults.Get(tx, "shop").Value["to"]; got != want {
					c.Errorf("after %s the target is %q, want %q", after, got, want)
				}
			})
		}
		file := fileWithPolicies("web:a")
		file.Services = append(file.Services, app("migrate", "a", hook(project.HookBefore)))
		c.deploy(file, project.Succeeded)

		file.Backup = backup.Settings{"to": "t"}
		if shown := c.plan(file); len(shown.Changes) != 1 || shown.Changes[0].Kind != plan.KindBackups {
			c.Errorf("want no change but that of the backups, got %s", ledger.Encode(shown))
		}
		expectTarget("a plan", "")
		c.deploy(file, project.Succeeded)
		if plan := c.plan(file); len(plan.Changes) != 0 {
			c.Errorf("want an empty plan, got %s", ledger.Encode(plan))
		}
		for _, step := range []string{"deploy web:b", "deploy web:sick", "stack-to 1", "docker web:c"} {
			c.playWithPolicies(step)
			expectTarget(step, "t")
		}

		file.Backup = backup.Settings{"to": "t", "dump": "x"}
		c.refuses("plan", file, "dump")
		file.Backup = backup.SettingsOff()
		c.deploy(file, project.Succeeded)
		expectTarget("off", "")
	})
}
