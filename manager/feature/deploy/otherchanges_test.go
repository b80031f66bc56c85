package deploy

import (
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/versions"
)

func TestHistoryListsRotationsButNotTheVersionsOfDeploys(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "first"), project.Succeeded)
		c.deploy(c.fromFiles("a", "second"), project.Succeeded)
		c.changeVariables(settingOf("PASS", "third"))
		id := c.service("web").Spec.TaskTemplate.ContainerSpec.Secrets[0].SecretID
		_, err := c.store.Update(c.Context(), func(tx store.WriteTx) error {
			_, err := versions.Rotate(tx, id, []byte("fourth"), "user dev", time.Now())
			return err
		})
		if err != nil {
			c.Fatal(err)
		}

		list := []project.Deploy{{ID: "later", Started: time.Now().Add(time.Hour)}, {ID: "earlier"}}
		if err := c.store.View(func(tx store.ReadTx) { list = withOtherChanges(tx, "shop", list) }); err != nil {
			c.Fatal(err)
		}
		if len(list) != 3 || list[1].Author != "user dev" || list[1].Source != "secret update" {
			c.Errorf("want one rotation between the two deploys, got %+v", list)
		}
	})
}
