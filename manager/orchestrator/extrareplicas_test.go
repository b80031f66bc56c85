package orchestrator

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/store"
)

func TestExtraReplicas(t *testing.T) {
	const startsFirst = " u.order=start-first; agents; "
	const firstIsNew = "service web replicas=3 u.parallelism=1; agents; service web image=v2; advance 2s agents"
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
		{"an unproven first replica", firstIsNew, "web.1#2 web.2#1"},
		{"a paused update", firstIsNew + "; status web.1 FAILED; advance 10s agents", "web.1#3 web.2#1"},
		{"a second unproven version", firstIsNew + "; service web image=v3; advance 2s agents", "web.1#3 web.2#1"},
		{"a rollback", firstIsNew + "; rollback web", "web.1#2 web.1#3 web.2#1"},
		{"a rollback while the bad version serves", firstIsNew + "; advance 60s agents; rollback web; advance 2s agents", "web.2#2 web.2#3 web.3#2"},
		{"after a rolling update", firstIsNew + "; advance 60s agents", "web.2#2 web.3#2"},
		{"after the update", "service web" + startsFirst + "service web image=v2; advance 30s agents", ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			sc := playCommands(t, nil, "node a")
			for command := range strings.SplitSeq(test.commands, ";") {
				sc.notesLineage = sc.specs["web"] != nil
				sc.command(command)
				sc.settle()
				sc.diff()
			}

			var ranks OOMRanks
			sc.view(func(tx store.ReadTx) { ranks = OOMRanksOf(tx, tx.Service("web"), OOMRanks{}) })

			var names []string
			for _, task := range sc.tasks() {
				if task.Live() && ranks.IsExtra(task.ID) {
					names = append(names, sc.name(task))
				}
			}
			slices.Sort(names)
			if got := strings.Join(names, " "); got != test.want {
				t.Errorf("the extra replicas are %q, want %q", got, test.want)
			}
		})
	}
}

func TestStatefulness(t *testing.T) {
	tests := []struct {
		name, options string
		want          api.Statefulness
	}{
		{"an only replica", "", api.Statefulness_STATEFUL_IF_MOUNTED},
		{"a shared volume", "replicas=2 volume=uploads", api.Statefulness_STATEFUL_NEVER},
		{"a volume for each replica", "replicas=2 volume=pg{{.Task.Slot}}", api.Statefulness_STATEFUL_IF_MOUNTED},
		{"a member", "addlabel=skein.member-of=etcd", api.Statefulness_STATEFUL_ALWAYS},
		{"a job", "job=1/1 volume=uploads", api.Statefulness_STATEFUL_NEVER},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			playCommands(t, nil, "node a; service web "+test.options).view(func(tx store.ReadTx) {
				if got := OOMRanksOf(tx, tx.Service("web"), OOMRanks{}).Statefulness; got != test.want {
					t.Errorf("got %v, want %v", got, test.want)
				}
			})
		})
	}
}

// checkExtraReplicas requires that the last task that a service has on its living nodes is no extra replica.
func (s *sim) checkExtraReplicas() {
	s.view(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			left := slices.DeleteFunc(tx.TasksByService(svc.Id), func(t *store.Task) bool {
				return !t.Live() || t.Desired != api.TaskRunning || tx.Node(t.NodeID).GetStatus().GetState() == "down"
			})
			if len(left) == 1 && OOMRanksOf(tx, svc, OOMRanks{}).IsExtra(left[0].ID) {
				s.t.Errorf("the only task of %s is an extra replica", svc.Name)
			}
		}
	})
}
