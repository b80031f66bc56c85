package deploy

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestPlanShowsWhoReachesANewPort(t *testing.T) {
	inCluster(t, func(c *cluster) {
		const port = `"EndpointSpec":{"Ports":[{"Protocol":"tcp","TargetPort":80,"PublishedPort":8303}]},"Labels":{"skein.ports.%s/tcp":"127.0.0.1"}`
		plan := ask[project.Plan](c, post+"plan", "shop", shop(app("web", "v1", with(port, "8303:80"))))
		if got := fmt.Sprint(plan.Changes); !strings.Contains(got, "skein.ports.8303:80/tcp") || !strings.Contains(got, "127.0.0.1") {
			t.Errorf("the plan has %s", got)
		}
	})
}
