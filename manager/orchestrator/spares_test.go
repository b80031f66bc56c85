package orchestrator

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

func TestSpares(t *testing.T) {
	const startsFirst = " u.order=start-first; agents; "
	tests := []struct {
		name, commands string
		want           string
	}{
		{"an only replica", "service web; agents", ""},
		{"three replicas", "service web replicas=3; agents", "web.2#1 web.3#1"},
		{"none runs yet", "service web replicas=2", "web.2#1"},
		{"the first has ended", "service web replicas=2 restart=none; agents; status web.1 FAILED", ""},
		{"the first is being replaced", "service web replicas=2; agents; status web.1 FAILED", "web.1#2"},
		{"a shared volume", "service web replicas=2 volume=uploads; agents", "web.2#1"},
		{"a volume for each replica", "service web replicas=2 volume=pg{{.Task.Slot}}; agents", ""},
		{"members", "node b; service web replicas=2 addlabel=skein.member-of=etcd; agents", ""},
		{"a global service", "node b; service web global; agents", ""},
		{"a job", "service web job=2/2", ""},
		{"old and new on one node", "service web" + startsFirst + "service web image=v2", "web.1#1 web.1#2"},
		{"old and new beside another replica", "service web replicas=2 u.parallelism=1" + startsFirst + "service web image=v2", "web.1#1 web.1#2"},
		{"the new one on another node", "service web" + startsFirst + "node b; node a pause; service web image=v2", "web.1#2"},
		{"after the update", "service web" + startsFirst + "service web image=v2; advance 30s agents", ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			sc := playCommands(t, nil, "node a;"+test.commands)
			var spares Spares
			sc.view(func(tx store.ReadTx) { spares = SparesOf(tx, tx.Service("web")) })

			var names []string
			for _, task := range sc.tasks() {
				if task.Live() && spares.Has(task.ID) {
					names = append(names, sc.name(task))
				}
			}
			slices.Sort(names)
			if got := strings.Join(names, " "); got != test.want {
				t.Errorf("the spare tasks are %q, want %q", got, test.want)
			}
		})
	}
}

// checkSpares requires that the last task that a service has on its living nodes is not spare.
func (s *sim) checkSpares() {
	s.view(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			left := slices.DeleteFunc(tx.TasksByService(svc.Id), func(t *store.Task) bool {
				return !t.Live() || t.Desired != api.TaskRunning || tx.Node(t.NodeID).GetStatus().GetState() == "down"
			})
			if len(left) == 1 && SparesOf(tx, svc).Has(left[0].ID) {
				s.t.Errorf("the only task of %s is spare", svc.Name)
			}
		}
	})
}
