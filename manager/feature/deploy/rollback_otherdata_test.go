package deploy

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
)

func otherDataIn(plan project.Plan) string {
	var texts []string
	for _, n := range plan.Notices {
		if n.Code == project.RiskOtherData {
			texts = append(texts, n.Text)
		}
	}
	return strings.Join(texts, "\n")
}

func TestWhichRollbacksGiveOtherData(t *testing.T) {
	db := func(image string, mounts ...string) project.Project {
		return shop(app("db", image, storedIn(mounts...)))
	}
	const renamed = "service shop_db would use volume pg for /d. What it has written to volume pg2 on "

	for _, test := range []struct {
		name           string
		earlier, later project.Project
		disks          nodeDisks
		isRemoved      bool
		to             uint64
		want           string // the beginning of the notice
	}{
		{name: "the same volume", earlier: db("v1", "pg:/d"), later: db("v2", "pg:/d"), to: 1},
		{name: "a renamed volume", earlier: db("v1", "pg:/d"), later: db("v1", "pg2:/d"), disks: nodeDisks{"pg2": "added"}, to: 1, want: renamed},
		{name: "without a number", earlier: db("v1", "pg:/d"), later: db("v1", "pg2:/d"), want: renamed},
		{name: "the new volume is empty", earlier: db("v1", "pg:/d"), later: db("v1", "pg2:/d"), disks: nodeDisks{"pg2": "nothing"}, to: 1},
		{name: "it is only read", earlier: db("v1", "pg:/d:ro"), later: db("v1", "pg2:/d:ro"), to: 1},
		{name: "a folder has become a volume", earlier: db("v1", "/srv/pg:/d"), later: db("v1", "pg2:/d"), to: 1, want: "service shop_db would use /srv/pg for /d."},
		{name: "a volume was added", earlier: db("v1"), later: db("v1", "up:/up"), disks: nodeDisks{"up": "added"}, to: 1, want: "service shop_db would have no volume at /up."},
		{name: "it has no files yet", earlier: db("v1"), later: db("v1", "up:/up"), disks: nodeDisks{"up": "nothing"}, to: 1},
		{name: "a volume returns over files of the container", earlier: db("v1", "up:/up"), later: db("v1"), disks: nodeDisks{"/up": "added"}, to: 1},
		{name: "a removed stack returns as it was", earlier: db("v1", "pg:/d"), later: db("v1", "pg2:/d"), isRemoved: true},
		{name: "it returns to its older volume", earlier: db("v1", "pg:/d"), later: db("v1", "pg2:/d"), isRemoved: true, to: 1, want: renamed},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(test.earlier, project.Succeeded)
				c.claimAll()
				c.deployAllowing(test.later, project.Succeeded, strings.Fields(atStake(c.plan(test.later)))...)
				c.claimAll()
				if test.isRemoved {
					c.removeShop(1, 0)
				}

				check := func(of string, plan project.Plan) {
					if got := otherDataIn(plan); !strings.HasPrefix(got, test.want) || (got == "") != (test.want == "") {
						t.Errorf("the rollback of %s says %q, want %q", of, got, test.want)
					}
					if err := plan.Refusal(); err != nil {
						t.Errorf("the rollback of %s is refused: %v", of, err)
					}
				}

				rollback := project.Rollback{To: test.to}
				ofStack := feature.Request{Ref: "shop", Query: map[string][]string{"plan": {"1"}}, Body: ledger.Encode(rollback)}
				check("the stack", c.planOnNodes(planRequest{disks: test.disks}, post+"rollback", ofStack))

				if !test.isRemoved {
					ofService := feature.Request{Ref: "shop_db", Body: ledger.Encode(c.service("db").Previous)}
					check("the service", c.planOnNodes(planRequest{disks: test.disks}, "POST /skein/updates/{id}/plan", ofService))
				}

				c.await(ask[project.Deploy](c, post+"rollback", "shop", rollback), project.Succeeded)
			})
		})
	}
}

func TestTheRefusalOfARenamedVolumeNamesItsFix(t *testing.T) {
	for _, test := range []struct {
		name, before, after string
		namesIt             bool
	}{
		{name: "a renamed volume", before: "pg", after: "pg2", namesIt: true},
		{name: "a folder becomes a volume", before: "/srv/pg", after: "pg2"},
		{name: "a volume becomes a folder", before: "pg", after: "/srv/pg"},
		{name: "each replica has its own", before: "pg{{.Task.Slot}}", after: "new{{.Task.Slot}}"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("db", "v1", storedIn(test.before+":/d"))), project.Succeeded)
				c.claimAll()

				refusal := c.plan(shop(app("db", "v1", storedIn(test.after+":/d")))).Refusal()
				if refusal == nil || strings.Contains(fmt.Sprint(refusal), "external: true") != test.namesIt {
					t.Errorf("got the refusal %v", refusal)
				}
			})
		})
	}
}
