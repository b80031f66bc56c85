package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
)

func settingFor(service, name, value string) project.VariableChange {
	return project.VariableChange{Set: map[string]string{name: value}, Services: []string{service}, Explicit: true}
}

func TestAVariableForANamedService(t *testing.T) {
	inCluster(t, func(c *cluster) {
		dbHas := func(want ...string) {
			c.Helper()
			if got := c.service("db").Spec.TaskTemplate.ContainerSpec.Env; !slices.Equal(got, want) {
				c.Fatalf("db has %v, want %v", got, want)
			}
		}
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		c.refuses("variables", settingFor("bd", "TZ", "one"), "no service bd")
		c.refuses("variables", settingFor("", "TZ", "one"), "invalid name")
		c.changeVariables(settingFor("db", "TZ", "one"))
		dbHas("TZ=one")
		c.changeVariables(settingOf("TZ", "two"))
		c.deploy(c.fromFiles("b", "old"), project.Succeeded) // by a client that knows no named services
		dbHas("TZ=two")
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		dbHas("TZ=two")
		c.webHas("a x1 [URL=pg://old@db] old")
		if got := c.appRecord().Variables[1]; !slices.Equal(got.UsedBy, []string{"shop_db"}) || got.Pending != nil {
			c.Errorf("the record has %+v", got)
		}
		c.changeVariables(project.VariableChange{Unset: []string{"TZ"}})
		dbHas()

		c.changeVariables(settingOf("TZ", "three"))
		dbHas()
		c.changeVariables(settingFor("shop_db", "TZ", "three"))
		c.deploy(c.fromFiles("c", "old"), project.Succeeded)
		dbHas("TZ=three")
		c.webHas("c x1 [TZ=three URL=pg://old@db] old")
	})
}
