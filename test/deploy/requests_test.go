package deploy

import (
	"strings"
	"testing"
)

func TestRequestsOfTwoNodesAreListed(t *testing.T) {
	u := newUser(t)
	t.Cleanup(func() { u.try("skein service rm seen_web") })
	u.run("skein service create -d --name seen_web -l com.docker.stack.namespace=seen --route seen.test:8080,https=off $APP:v1", 0)
	u.awaitByRoute("seen.test/", "status 200")
	u.byRoute(1, "seen.test/reset/T0KEN?key=hush")
	u.byRoute(2, "seen.test/reset/T1KEN")

	list := u.await("skein requests seen.test --format json", "Covers the last", "/reset/*", "seen_web.1", ".0/24")
	if strings.Contains(list, "KEN") || strings.Contains(list, "hush") {
		t.Errorf("the list has a token or a query:\n%s", list)
	}
	u.await("skein requests seen_web --filter 'path=/reset/*' --format '{{.Node}};'", u.Nodes[1].Name+";", u.Nodes[2].Name+";")
	u.await("skein requests seen --by path --format '{{.Key}}={{.Requests}};'", "seen.test/reset/*=2;")

	as := func(name, roles string) string {
		u.run("skein user create "+name+" "+roles, 0)
		return "SKEIN_TOKEN=" + u.run("skein token create "+name+" 2>/dev/null", 0) + " skein requests"
	}
	u.await(as("seen-deployer", "--role deploy:seen"), "seen.test/reset/*")
	u.run(as("seen-reader", "--role read")+" seen", 1, "needs the role deploy")

	stranger := as("seen-stranger", "--role read --role deploy:unseen")
	u.run(stranger+" seen.test", 1, "that you may deploy")
	if out := u.await(stranger + " && " + stranger + " --by path"); strings.Contains(out, "seen.test") {
		t.Errorf("the deployer of another stack sees:\n%s", out)
	}
}
