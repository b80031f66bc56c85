package deploy

import (
	"slices"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store/stopstate"
	"skein/manager/store/storetest"
)

// TestRefusedActionsAgreeWithTheActions tries each action after the leader has said whether it would be refused.
func TestRefusedActionsAgreeWithTheActions(t *testing.T) {
	stop := func(c *cluster) {
		storetest.Commit(c.T, c.store, stopstate.Records.Put("shop", stopstate.Record{Stopped: []string{c.service("web").Id}}))
	}
	lock := func(c *cluster) { c.must(c.call(post+"lock", "shop", project.Lock{})) }

	attempts := map[project.Action]func(*cluster) error{
		project.ActionDeploy: func(c *cluster) error {
			_, err := c.call(post+"apply", "shop", shop(app("web", "v2")))
			return err
		},
		project.ActionChangeService: func(c *cluster) error {
			web := c.service("web")
			spec := ledger.Clone(web.Spec)
			spec.TaskTemplate.ForceUpdate++
			_, err := c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: web.Id, Version: web.Meta.Version, SpecJson: ledger.Encode(spec)})
			return err
		},
		project.ActionRemove: func(c *cluster) error {
			_, err := c.call(removeRoute, "shop", nil)
			return err
		},
	}

	for _, test := range []struct {
		name    string
		prepare func(*cluster)
		want    []project.Action
	}{
		{name: "running", prepare: func(*cluster) {}},
		{name: "stopped", prepare: stop, want: []project.Action{project.ActionDeploy, project.ActionChangeService}},
		{name: "locked", prepare: lock, want: []project.Action{project.ActionDeploy, project.ActionRemove}},
	} {
		for action, attempt := range attempts {
			t.Run(test.name+"/"+string(action), func(t *testing.T) {
				inCluster(t, func(c *cluster) {
					c.deploy(shop(app("web", "v1")), project.Succeeded)
					test.prepare(c)

					refused := ask[project.Stack](c, "GET /skein/stacks/{id}", "shop", nil).RefusedActions
					if !slices.Equal(refused, test.want) {
						c.Errorf("refused are %v, want %v", refused, test.want)
					}
					if err := attempt(c); (err != nil) != slices.Contains(refused, action) {
						c.Errorf("refused are %v, but the action ends with: %v", refused, err)
					}
				})
			})
		}
	}
}
