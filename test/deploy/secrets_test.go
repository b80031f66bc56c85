package deploy

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// pids waits until so many tasks of a service run, and returns their processes. Flags of service ps may follow the name.
func (u *user) pids(service string, n int) (pids []string) {
	u.t.Helper()
	u.eventually("tasks of "+service+" run", func() (bool, string) {
		out, code := u.try(`skein inspect -f '{{if eq .Status.State "running"}}{{.Status.ContainerStatus.PID}}{{end}}' $(skein service ps -q ` + service + ")")
		pids = slices.Sorted(strings.FieldsSeq(out))
		return code == 0 && len(pids) == n, out
	})
	return pids
}

func (u *user) awaitFile(pids []string, path, want string) {
	u.t.Helper()
	for _, pid := range pids {
		u.eventually(path+" holds "+want, func() (bool, string) {
			got, err := os.ReadFile("/proc/" + pid + "/root" + path)
			return string(got) == want, fmt.Sprint(string(got), err)
		})
	}
}

func TestSecretRotatesUnderLoad(t *testing.T) {
	u := newUser(t)
	port := u.port()
	u.run("printf one | skein secret create live - && printf a | skein config create --template-driver golang live -", 0)
	u.run(fmt.Sprintf("skein service create -d --name live --replicas 3 --read-only -p %d:8080 --secret src=live,uid=7,mode=0440 --config src=live,target=/etc/conf "+
		"-l skein.secrets.on-change=signal -l skein.configs.on-change=file $APP:v1", port), 0)
	pids := u.pids("live", 3)
	stop := u.keepAsking(port)

	u.run("printf two | skein secret update live -", 0, "is at version 2")
	u.awaitFile(pids, "/run/secrets/live", "two")
	u.awaitPage(u.url(0, port)+"/hangups", "1")
	u.run("stat -c '%u %a' /proc/"+pids[0]+"/root/run/secrets/live", 0, "7 440")

	u.run(`printf '{{secret "missing"}}' | skein config update live -`, 0)
	u.await("skein config history live", "live (file, 3 behind)")
	u.awaitFile(pids, "/etc/conf", "a")
	u.run(`printf 'pw={{secret "live"}}' | skein config update live -`, 0)
	u.awaitFile(pids, "/etc/conf", "pw=two")
	u.await("skein config history live", "live (file, 3 running)")

	u.run("skein secret rollback live", 0, "is at version 1")
	u.awaitFile(pids, "/run/secrets/live", "one")
	u.awaitFile(pids, "/etc/conf", "pw=one")
	u.awaitPage(u.url(0, port)+"/hangups", "2")
	stop()
	if after := u.pids("live", 3); !slices.Equal(after, pids) {
		t.Errorf("the processes were %v, and are %v", pids, after)
	}
	u.run("skein service rm live && skein secret rm live && skein config rm live", 0)
}

func TestFailedRestartKeepsTheOldSecret(t *testing.T) {
	u := newUser(t)
	u.run("printf one | skein secret create --template-driver golang rolled -", 0)
	u.run("skein service create -d --name rolled --secret rolled --update-failure-action rollback --update-monitor 100ms --rollback-monitor 100ms $APP:v1", 0)
	u.pids("rolled", 1)
	const state = "skein service inspect -f {{.UpdateStatus.State}} rolled"

	u.run("printf two | skein secret update rolled -", 0, "service rolled: update started", "service rolled: update succeeded")
	u.run(state, 0, "completed")
	u.awaitFile(u.pids("rolled", 1), "/run/secrets/rolled", "two")

	u.run("printf '{{broken' | skein secret update rolled -", 2, "version 3", "rolled back")
	u.await(state, "rollback_completed")
	u.run("skein service scale -d rolled=2", 0)
	u.awaitFile(u.pids("rolled -f desired-state=running", 2), "/run/secrets/rolled", "two") // a task that is stopping takes its files along
	u.await("skein secret history -f version=2 rolled", "rolled (restart, 2 running)")
	u.run("skein service rm rolled", 0)
}
