package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
)

func TestWhenATerminalAsksAboutAKeptValue(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(c.fromFiles("a", "old"), project.Succeeded)
		for _, row := range []struct {
			image          string
			origin         project.ValueOrigin
			onlyHook, asks bool
		}{
			{"b", project.ValueFromShell, false, true},
			{"a", project.ValueFromShell, false, false}, // No hook runs.
			{"b", project.ValueFromFile, true, false},
			{"b", "", true, true},
			{"b", "", false, false},
		} {
			p := c.fromFiles(row.image, "old")
			p.Source.Kept = []string{"PASS"}
			if row.origin != "" {
				p.Source.Origins = map[string]project.ValueOrigin{"PASS": row.origin}
			}
			if row.onlyHook {
				p.Source.Uses = slices.DeleteFunc(p.Source.Uses, func(use project.Use) bool { return use.Object != "shop_migrate" })
			}
			notices := ask[project.Plan](c, post+"plan", "shop", p).Notices
			if slices.ContainsFunc(notices, func(n project.PlanNotice) bool { return n.NeedsConsent }) {
				c.Errorf("%+v: --strict would refuse %v", row, notices)
			}
			if slices.ContainsFunc(notices, func(n project.PlanNotice) bool { return n.Asks }) != row.asks {
				c.Errorf("%+v: got %v", row, notices)
			}
		}
	})
}

func TestNoClientGetsAValueThatWasForOneDeploy(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := c.fromFiles("a", "old")
		p.Source.Origins = map[string]project.ValueOrigin{"PASS": project.ValueForOneDeploy}
		c.deploy(p, project.Succeeded)
		if got := c.appRecord(); len(got.Source.Values)+len(got.Variables) > 0 {
			c.Errorf("the record has %v and %v", got.Source.Values, got.Variables)
		}
	})
}
