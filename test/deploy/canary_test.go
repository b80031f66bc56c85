package deploy

import (
	"slices"
	"strings"
	"testing"
)

func TestCanaryAbortsAndBlueGreenSwitches(t *testing.T) {
	u := newUser(t)
	const status = "skein service inspect -f '{{.UpdateStatus.State}} {{.UpdateStatus.Message}}' tried"
	count := func(answer string) (n int) { // of 30
		for i := range 30 {
			if strings.HasPrefix(u.byRoute(i%len(u.Nodes), "tried.test"), answer) {
				n++
			}
		}
		return n
	}
	only := func(version string) func() (bool, string) {
		return func() (bool, string) { return count("status 200: "+version) == 30, "others answer too" }
	}
	u.run("skein service create -d --name tried --replicas 2 --update-monitor 100ms --route tried.test:8080,https=off -l skein.canary.interval=1h $APP:v1", 0)
	pids := u.pids("tried", 2)
	u.awaitByRoute("tried.test", "v1")

	u.run("skein service update -d --image $APP:v2 --env-add STATUS=500 tried", 0)
	u.eventually("the canary is rolled back", func() (bool, string) {
		if n := count("status 200: v1"); n < 10 {
			t.Errorf("the old version answered %d of 30 requests", n)
		}
		out, _ := u.try(status)
		return containsAll(out, []string{"rollback_completed", "canary update at 10%", "requests failed (100.0%)"}), out
	})
	if after := u.pids("tried", 2); !slices.Equal(after, pids) {
		t.Errorf("the old processes were %v, and are %v", pids, after)
	}
	u.eventually("only the old version answers", only("v1"))

	u.run("skein service update -d --image $APP:v2 --label-rm skein.canary.interval --label-add skein.blue-green.promote=manual --label-add skein.blue-green.keep=1h tried", 0)
	u.await(status, "waiting for `skein service promote tried`")
	if n := count("status 200: v2"); n > 0 {
		t.Errorf("the new version got %d requests before the switch", n)
	}
	u.run("skein service promote tried", 0)
	u.eventually("only the new version answers", only("v2"))
	u.pids("tried", 4)
	u.run("skein service promote tried", 0, "blue/green promoted")
	u.await(status, "update completed")
	u.pids("tried", 2)
	u.run("skein service rm tried", 0)
}
