package deploy

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// A site whose tasks all run answers with 502. Its owner sees that, finds the change, and takes it back, by the stack's name alone.
func TestAppByItsName(t *testing.T) {
	u := newUser(t)
	t.Cleanup(func() { u.try("skein stack rm kiosk") })
	u.write("compose.yaml", `name: kiosk
services:
  web:
    image: $APP:v1
    environment: [STATUS]
    deploy: {update_config: {monitor: 1ms}, labels: {skein.routes: "kiosk.test:8080", skein.compare-answers: "off"}}
  store:
    image: $APP:v2
    deploy: {update_config: {monitor: 1ms}}
`)
	u.run("GITHUB_ACTOR=ann-in-ci skein deploy", 0)
	u.run("skein stack history kiosk", 0, "ann-in-ci")
	u.run("skein status --filter app=kiosk", 0, "healthy", "2/2", "http://kiosk.test", "revision 1")
	u.await("skein why https://kiosk.test/cart?x=1", "routed to service kiosk_web", "No problem found", "test requests through the nodes", "1 of 1 running tasks")
	u.run("skein status kiosk_web --format {{.Traffic.Requests}}.", 0, "0.")
	u.await("skein logs kiosk", "serving v1", "serving v2")
	u.run("skein cp compose.yaml kiosk_store:/copied && skein cp kiosk_store:/copied back && cmp compose.yaml back", 0)
	for _, verb := range []string{"status", "why", "logs", "restart", "rollback"} {
		u.run("skein "+verb+" kiosk_wbe", 1, `did you mean "kiosk_web"`)
	}
	u.run("sed s/environment/enviroment/ compose.yaml >bad.yaml; skein plan -f bad.yaml", 1, `did you mean "environment"`)

	u.run("STATUS=502 skein deploy", 0)
	u.eventually("the site is called down", func() (bool, string) {
		req, _ := http.NewRequest(http.MethodGet, u.url(1, 80), nil)
		req.Host = "kiosk.test"
		if resp, err := new(http.Transport).RoundTrip(req); err == nil {
			resp.Body.Close()
		}
		out, _ := u.try("skein status kiosk")
		return containsAll(out, []string{"Stack kiosk is down", "requests failed"}), out
	})
	t.Log("\n" + u.run("skein status; skein status kiosk; skein why kiosk", 1, "502 Bad Gateway", "environment (STATUS)", "skein rollback kiosk"))
	u.run("skein user create kiosk-stranger --role read:elsewhere", 0)
	if out := u.run("export SKEIN_TOKEN=$(skein token create kiosk-stranger); skein status; skein why kiosk.tes", 1); strings.Contains(out, "kiosk_") || strings.Contains(out, "kiosk.test") {
		t.Errorf("a stranger sees the app:\n%s", out)
	}
	u.run("skein rollback kiosk", 0)
	u.run("skein status kiosk", 0, "Stack kiosk is healthy")
	u.awaitByRoute("kiosk.test", "status 200: v1")

	u.run("skein scale -d kiosk=0 && skein status kiosk --format {{.Name}}={{.Wanted}}", 0, "kiosk_store=1", "kiosk_web=0")
	u.run("skein scale -d kiosk=2", 0)
	u.await("skein status kiosk --format {{.Name}}={{.Running}}/{{.Wanted}}", "kiosk_store=1/1", "kiosk_web=2/2")
	const tasks = "skein stack ps -q -f desired-state=running kiosk"
	u.run(fmt.Sprintf("%s >old && skein restart kiosk && ! %[1]s | grep -f old", tasks), 0, "kiosk_store\nkiosk_web")
	u.run("skein rollback -d kiosk_store", 0)
	u.run("skein scale -d kiosk_store=2 && skein rollback -d kiosk_store", 0, "undoes its last scaling")
	u.run("skein service inspect kiosk_store --format {{.Spec.Mode.Replicated.Replicas}}.", 0, "1.")
	t.Log("\n" + u.await("skein audit kiosk --filter 'request=POST *'", "deploy stack", "update service"))
	u.run(`skein alert silence add ""`, 1, "the name is empty")
	u.run("id=$(skein alert silence add kiosk --kind requests) && skein alert silence ls && skein alert silence rm $id", 0, "kiosk", "requests")
}

// The node's DNS server knows what a task that has ended did not find.
func TestWhyNamesAMissingNetwork(t *testing.T) {
	u := newUser(t)
	t.Cleanup(func() { u.try("skein service rm apart-db apart-app") })
	u.run(`skein network create -d overlay --internal apart-front && skein network create -d overlay apart-back &&
		skein service create -d --name apart-db --network apart-back $APP:v1 &&
		skein service create -d --name apart-app --network apart-front --entrypoint /app $APP:v1 get http://apart-db:8080`, 0)
	u.await("skein why apart-app; [ $? = 1 ]", "they share no network", "--network-add apart-back apart-app")
}

func TestServerWithoutATaskIsDown(t *testing.T) {
	u := newUser(t)
	t.Cleanup(func() { u.try("skein service rm idle-ended idle-nowhere") })
	u.run(fmt.Sprintf(`skein service create -d --name idle-ended -p %d:8080 --restart-condition on-failure --entrypoint /app $APP:v1 exit 0 &&
		skein service create -d --name idle-nowhere -p %d:8080 --mode global --constraint node.labels.none==1 $APP:v1`, u.port(), u.port()), 0)
	u.await("skein status idle-ended", "down", "the program has exited")
	u.await("skein status idle-nowhere", "down", "not scheduled on any node")
}

func TestExecTakesAServiceBeforeThePrefixOfAnID(t *testing.T) {
	u := newUser(t)
	name := u.run("skein run -dq $APP:v1", 0)[:8]
	u.await("skein exec "+name+" -- /app get http://127.0.0.1:8080", "v1 ")
	u.run("skein service create -d --name "+name+" $APP:v2", 0)
	u.await("skein exec "+name+" -- /app get http://127.0.0.1:8080", "v2 ")
	u.run("skein service rm "+name+" && skein rm -f "+name, 0)
}
