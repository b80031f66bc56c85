package deploy

import (
	"fmt"
	"strings"
	"testing"
)

// One service has a fault at the scheduler, one at its node, and one inside its container.
func TestWhyGivesCommandsThatWork(t *testing.T) {
	u := newUser(t)
	port := u.port()
	t.Cleanup(func() { u.try("skein service rm ailing") })
	u.run(fmt.Sprintf(`skein service create -d --name ailing --constraint node.role==worker --constraint "node.hostname==Bob's" --user www --restart-delay 1s `+
		`--update-monitor 1ms -e PASSWORD=hush-hush -p %d:8080 $APP:v1`, port), 0)
	mend := func(name, check string) {
		t.Helper()
		command := u.await("skein why "+name+" --filter check="+check+" --format {{.Fix.Command}}; [ $? = 1 ]", "skein service update")
		command, _, _ = strings.Cut(command, "\n")
		u.run(command+" --detach", 0)
	}
	mend("ailing", "constraint")
	mend("ailing.1", "user")
	u.awaitPage(u.url(0, port))
	u.run("skein service update -d --route ailing.test:81,https=off ailing", 0)
	mend("ailing", "target-port")
	u.await("skein why ailing --filter check=target-port", "1 of 1 replicas running", "No problem found.")

	// The services of other tests have problems too.
	u.await("rm -f bundle.json; skein doctor --offline --bundle bundle.json --filter 'object=service ailing' --filter 'check=no-*'", "no memory limit", "no health check")
	if bundle := u.run("cat bundle.json", 0, "PASSWORD", u.Nodes[0].StateDir); strings.Contains(bundle, "hush-hush") {
		t.Errorf("the bundle has a value of the environment:\n%s", bundle)
	}
}
