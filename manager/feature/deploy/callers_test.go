package deploy

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store/storetest"
)

func TestACallerChangesWithItsBackends(t *testing.T) {
	const off = "    x-skein: {compare-answers: \"off\"}\n"

	for _, tt := range []struct {
		name       string
		novelty    novelty
		edit       []string // pairs of texts, for the new file
		noRollback bool
		newLeader  time.Duration // after the deploy has begun
		want       project.State
	}{
		{name: "the comparison is turned off for the caller", novelty: failsAll, edit: []string{"  web:\n", "  web:\n" + off}, want: project.Succeeded},
		{name: "it is turned off for the backend", novelty: failsAPI, edit: []string{"  app:\n", "  app:\n" + off}, want: project.Succeeded},
		{name: "it is turned off for backends that fail everything", novelty: failsAll, edit: []string{"    expose", off + "    expose"}, want: project.Succeeded},
		{name: "it is turned off for another backend", novelty: failsAPI, edit: []string{"  pages:\n", "  pages:\n" + off}, want: project.RolledBack},
		{name: "the next leader knows the suspicion", novelty: failsAPI, newLeader: 20 * time.Second, want: project.RolledBack},
		{name: "the next leader clears it", novelty: renamesAll, newLeader: 12 * time.Second, want: project.Succeeded},
		{name: "the caller comes late", novelty: renamesAll, edit: []string{"replicas: 3", "replicas: 3\n      update_config: {delay: 50s}"}, want: project.Succeeded},
		{name: "old tasks stay if nothing would bring them back", novelty: renamesAll, noRollback: true, want: project.Failed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withProxies(t, 0, func(p *proxies) {
				m := matrixCase{scope: callerInTurn, access: byName, replicas: 3, order: defaultOrder, novelty: tt.novelty}
				m.establish(p)

				next := p.readCompose(strings.NewReplacer(tt.edit...).Replace(m.compose("v2")))
				next.NoRollback = tt.noRollback
				d := p.apply(next)

				if tt.newLeader > 0 {
					time.Sleep(tt.newLeader)
					p.changeLeader(time.Second)
				}
				p.await(d, tt.want)
			})
		})
	}
}

func TestADeployWhileTheNodesOfASiteAreDown(t *testing.T) {
	for _, tt := range []struct {
		name, image, database string
		want                  project.State
		says                  string
	}{
		{name: "a good version", image: "v2", database: "n2", want: project.Succeeded},
		{name: "only errors", image: "errors", database: "n2", want: project.Failed, says: "already down"},
		{name: "the database is down too", image: "v2", database: "n1", want: project.Succeeded, says: "may be that shop_db is down"},
	} {
		atEachRate(t, tt.name, func(p *proxies) {
			db := app("db", "v1", on(tt.database))
			p.establish(routedWeb("v1", on("n1")), db)

			storetest.Commit(p.T, p.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "n1", State: "down"}}})
			time.Sleep(10 * time.Second)

			moved := shop(routedWeb(tt.image, on("n3")), db)
			p.deploy(moved, tt.want, tt.says)
			p.is(moved)
		})
	}
}
