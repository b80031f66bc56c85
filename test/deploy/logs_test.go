package deploy

import (
	"strings"
	"testing"
)

func TestKeptLogsAndAudit(t *testing.T) {
	u := newUser(t)
	for _, stack := range []string{"logsa", "logsb"} {
		label := "label com.docker.stack.namespace=" + stack
		u.run("skein service create -d --no-resolve-image --mode global-job --entrypoint /app -e KEY=hunter2 --name "+stack+"_job --"+label+" --container-"+label+" $APP:v1 exit 0 needle of "+stack, 0)
	}
	u.await("skein grep '^needle' -q | wc -l", "6")
	u.run("skein grep needle logsb", 0, "needle of logsb")
	u.run("skein service rm logsa_job", 0)
	u.await("skein ps -aq -f name=logsa_job | wc -l", "0")
	u.await("skein grep -i NEEDLE logsa_job --since 1h --format {{.Node}} | sort -u | wc -l", "3")

	u.run("skein user create logsa-reader --role read:logsa", 0)
	reader := "SKEIN_TOKEN=" + u.run("skein token create logsa-reader", 0) + " "
	if out := u.await(reader+"skein grep needle", "needle of logsa"); strings.Contains(out, "logsb") {
		t.Errorf("a reader sees another stack:\n%s", out)
	}
	u.run(reader+"skein grep needle --stack logsb", 1, "needs the role read:logsb")
	u.run(reader+"skein audit", 1, "only admins can read the audit log")
	u.run(reader+"skein service rm logsb_job", 1, "may not")

	const audit = "skein audit 'logs[ab]|hunter2' --format '{{.Author}}|{{.Object}}|{{.Request}}|{{.Status}}'"
	out := u.await(audit, "uid 0 on node", "|logsa_job|POST /services/create|201", "|DELETE /services/logsa_job|200", "user logsa-reader|logsb_job|DELETE /services/logsb_job|403")
	if strings.Contains(out, "hunter2") {
		t.Errorf("the audit log has a value of the environment:\n%s", out)
	}
}
