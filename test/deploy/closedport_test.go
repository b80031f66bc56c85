package deploy

import (
	"fmt"
	"strings"
	"testing"
)

// A task that has waited in vain says so for as long as it runs, so the waits can be counted without a clock.
func TestClosingAnUndeclaredPortCostsOneWait(t *testing.T) {
	// The app listens on port 8080, which nothing declares, after START_SECONDS.
	const file = `services:
  worker:
    image: "${APP}:v1"
    environment: {START_SECONDS: %d}
    stop_signal: KILL
    deploy: {replicas: 3, update_config: {order: stop-first, parallelism: 1}}
`
	const never = 100_000

	u := newUser(t)
	name := fmt.Sprint("closes", u.port())
	u.write("compose.yaml", fmt.Sprintf(file, 0))
	u.run("skein deploy "+name, 0)

	u.write("compose.yaml", fmt.Sprintf(file, never))
	u.run("skein deploy "+name, 0, "if this version has closed it on purpose, there is nothing to do")

	tasks := u.run("skein service ps --no-trunc -f desired-state=running "+name+"_worker", 0)
	if waits := strings.Count(tasks, "nothing listens"); waits != 1 {
		t.Errorf("%d tasks have waited for the port, want one:\n%s", waits, tasks)
	}
	u.run("skein stack rm "+name, 0)
}
