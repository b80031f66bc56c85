package machine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
)

func (h *history) managerNames() string {
	var names []string
	for _, n := range h.ours.nodes {
		if n.spec.Role == swarm.NodeRoleManager {
			names = append(names, n.server.name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func (h *history) idsOf(machines string) (ids []string) {
	for name := range strings.FieldsSeq(machines) {
		ids = append(ids, h.nodeOf(name).id)
	}
	return ids
}

// removeB returns all that the user reads.
func (h *history) removeB(t *testing.T, force bool) string {
	var said strings.Builder
	agreed := consent{yes: true, off: []string{"b"}}
	if err := newPlanner(h.simWorld, &said, agreed).run(t.Context(), &removeVerb{name: "b", force: force}); err != nil {
		said.WriteString("error: " + err.Error())
	}
	return said.String()
}

func TestRemovalKeepsNodesForServices(t *testing.T) {
	for _, test := range []struct {
		name string
		// db, web and standby name the machines that suit them as managers.
		db, web, standby              string
		dbOnB, dead, force, cDropsSSH bool
		wantManagers, wantSaid        string
	}{
		{name: "any manager will do", db: "a c", web: "a c", wantManagers: "a"},
		{name: "a service outweighs the login", db: "c", web: "a c", wantManagers: "c"},
		{name: "both are needed", db: "c", web: "a", wantManagers: "a b c", wantSaid: "db stops if c becomes a worker: it needs node.role == manager"},
		{name: "force does not help", db: "c", web: "a", force: true, wantManagers: "a b c", wantSaid: "machine add --managers 3 root@a"},
		{name: "no login to the needed manager", db: "c", web: "a c", cDropsSSH: true, wantManagers: "a b c", wantSaid: "SSH does not reach"},
		{name: "a service of the leaving machine gives way", db: "a", dbOnB: true, web: "c", wantManagers: "c", wantSaid: "WARNING: service db"},
		{name: "only the leaving machine suits", web: "a c", wantManagers: "a", wantSaid: "WARNING: service db"},
		{name: "a dead machine keeps the needed manager", db: "c", web: "a c", dead: true, wantManagers: "c"},
		{name: "a dead machine is not refused", db: "c", web: "a", dead: true, wantManagers: "a", wantSaid: "WARNING: service db"},
		{name: "a standby copy ends", db: "a", web: "a", standby: "a c", wantManagers: "a", wantSaid: "WARNING: the standby copy of volume pg ends"},
	} {
		onThreeMachines(t, test.name, 0, func(t *testing.T, h *history) {
			db := onManagers("db", h.idsOf(test.db)...)
			db.OnLeavingNode = test.dbOnB
			h.atRisk.Services = []endpoint.ServiceAtRisk{db, onManagers("web", h.idsOf(test.web)...)}
			if test.standby != "" {
				h.atRisk.Standbys = []endpoint.StandbyAtRisk{{Volume: "pg", Nodes: endpoint.SuitableNodes{AsManager: h.idsOf(test.standby)}}}
			}
			h.names["b"].off = test.dead
			h.names["c"].dropsSSH = test.cDropsSSH
			h.settle()

			said := h.removeB(t, test.force)
			if got := h.managerNames(); got != test.wantManagers || !strings.Contains(said, test.wantSaid) {
				t.Errorf("the managers are %q, want %q and the words %q:\n%s", got, test.wantManagers, test.wantSaid, said)
			}
			wantRefusal := test.wantManagers == "a b c"
			if strings.Contains(said, "error:") != wantRefusal || strings.HasSuffix(said, "Nothing was changed") != wantRefusal {
				t.Errorf("want a refusal: %t, and no later error:\n%s", wantRefusal, said)
			}
			if test.wantSaid == "" && strings.Contains(said, "WARNING") {
				t.Errorf("a needless warning:\n%s", said)
			}
		})
	}
}

func TestVolumeAvoidsTheManagerThatIsDemoted(t *testing.T) {
	for _, test := range []struct {
		name    string
		service endpoint.ServiceAtRisk
		want    string
	}{
		{name: "its service needs a manager", service: onManagers("db", "a", "c"), want: "c"},
		{name: "another service does", service: onManagers("web", "a", "c")},
		{name: "the demoted one does not suit anyway", service: onManagers("db", "c")},
		{name: "none is left", service: onManagers("db", "a")},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := &removal{planner: plannerOf("A B C")}
			r.roles.demote = r.nodes[:1]
			r.dependents.Services = []endpoint.ServiceAtRisk{test.service}

			if got := r.destinationOf(volume.Volume{Copies: []volume.Copy{{Users: []string{"db"}}}}); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestRemovalWaitsForImages(t *testing.T) {
	for _, test := range []struct {
		name                  string
		copyTakes             time.Duration
		dead, force, wantStop bool
		wantSaid              string
	}{
		{name: "a copy in time", copyTakes: imageLimit / 2, wantSaid: "its images (1 left)"},
		{name: "a slow copy", copyTakes: imageLimit * 3 / 2, wantStop: true, wantSaid: builtImage},
		{name: "force gives it up", copyTakes: time.Hour, force: true, wantSaid: builtImage},
		{name: "a dead machine", copyTakes: time.Hour, dead: true},
	} {
		onThreeMachines(t, test.name, 0, func(t *testing.T, h *history) {
			b := h.nodeOf("b")
			b.server.off = test.dead
			b.imageCopiedAt = time.Now().Add(test.copyTakes)
			b.mayLoseImage = test.force
			h.settle()

			said := h.removeB(t, test.force)
			if strings.Contains(said, "error:") != test.wantStop || !strings.Contains(said, test.wantSaid) {
				t.Errorf("want a stop: %t, and the words %q:\n%s", test.wantStop, test.wantSaid, said)
			}
			if test.wantStop {
				if !b.takesTasks() || !b.votes {
					t.Errorf("b is left as %s, %s", b.spec.Role, b.spec.Availability)
				}
				said = h.removeB(t, false)
			}
			if h.ours.node(b.id) != nil {
				t.Errorf("b is not removed:\n%s", said)
			}
		})
	}
}
