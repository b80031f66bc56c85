package deploy

import (
	"slices"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestASecondStackInAFolder(t *testing.T) {
	for name, test := range map[string]struct {
		bind, ofProject string
		asks            bool
	}{
		"the same folder":            {"/app/data:/d", "/app/data", true},
		"by its absolute path":       {"/app/data:/d", "/other/data", true},
		"read-only":                  {"/app/data:/d:ro", "/app/data", false},
		"another folder":             {"/other/data:/d", "/other/data", false},
		"a path outside the project": {"/nas:/d", "/other/data", false},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(bound(app("web", "v1", binds("/app/data:/d", "/nas:/nas")), found("/app/data")), project.Succeeded)
				web := app("web", "v1", binds(test.bind))
				web.Spec.Name = "staging_web"
				web.Spec.Labels = map[string]string{api.StackLabel: "staging"}
				staging := bound(web, found(test.ofProject))
				asks := func() bool {
					notices := ask[project.Plan](c, post+"plan", "staging", staging).Notices
					return slices.ContainsFunc(notices, func(n project.PlanNotice) bool { return n.Asks && n.AboutData && !n.NeedsConsent })
				}
				if asks() != test.asks {
					t.Errorf("the first plan: want asks = %v", test.asks)
				}
				c.await(ask[project.Deploy](c, post+"apply", "staging", staging), project.Succeeded)
				if asks() {
					t.Error("the second plan asks")
				}
				c.store.View(func(tx store.ReadTx) {
					if got := volumes.Open(tx, nil).StackOf(&volumes.Copy{Name: "/app/data", Kind: volume.Bind}); got != "shop" {
						t.Errorf("the folder is of stack %q", got)
					}
				})
			})
		})
	}
}
