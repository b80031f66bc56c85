package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestFirstStartOutlastsATightCheck(t *testing.T) {
	// The check alone would allow about five seconds.
	const file = `services:
  web:
    image: "${APP}:${TAG:-v1}"
    environment: {START_SECONDS: 20}
    healthcheck: {test: [CMD, /app, get, "http://127.0.0.1:8080/"], interval: 1s, retries: 5}
    %s
`
	for _, tt := range []struct{ name, line string }{
		{name: "its own network"},
		{name: "the host's network", line: "network_mode: host"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			u := newUser(t)
			name := fmt.Sprint("first", u.port())
			u.write("compose.yaml", fmt.Sprintf(file, tt.line))

			out := u.run("skein deploy --timeout 4m "+name, 0, "waiting up to 2m", "connection refused")
			if strings.Count(out, "health check fails") != 1 {
				t.Errorf("the failing check is not shown exactly once:\n%s", out)
			}
			if tasks := strings.Fields(u.run("skein service ps -q "+name+"_web", 0)); len(tasks) != 1 {
				t.Errorf("the first start took the tasks %v, want one", tasks)
			}

			// An update gets no such time. The rollback would be killed as well.
			u.write("pause.yaml", "services: {web: {deploy: {update_config: {failure_action: pause}}}}")
			u.run("TAG=v2 skein deploy -f compose.yaml -f pause.yaml "+name, 1, "failed its health check", "start_period")
			u.run("skein stack rm "+name, 0)
		})
	}
}
