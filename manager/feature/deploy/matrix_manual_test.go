package deploy

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/orchestrator/policy"
)

// manualRows has, by the first two cells of a row of the manual's table, the releases that it speaks of.
var manualRows = map[[2]string]func(matrixCase) bool{
	{"a route", "several, or one that is start-first"}: func(m matrixCase) bool {
		return m.isReached(byRoute, byAllowlist) && !m.isSingleStopFirst()
	},
	{"a route", "one, stop-first"}: func(m matrixCase) bool {
		return m.isReached(byRoute, byAllowlist) && m.isSingleStopFirst()
	},
	{"a route without visitors", "any"}:              func(m matrixCase) bool { return m.isReached(byQuietRoute, byQuietAllowlist) },
	{"name, from a service with a route", "several"}: func(m matrixCase) bool { return m.isReached(byName) && m.replicas > 1 },
	{"name, from a service with a route", "one"}:     func(m matrixCase) bool { return m.isReached(byName) && m.replicas == 1 },
	{"the same, through a connection pool", "any"}:   func(m matrixCase) bool { return m.isReached(byPool) },
	{"a published port", "any"}:                      func(m matrixCase) bool { return m.isReached(byPort) },
}

func (m matrixCase) isReached(ways ...access) bool {
	return slices.Contains(ways, m.access)
}

func (m matrixCase) isSingleStopFirst() bool { return m.replicas == 1 && m.order == "stop-first" }

// TestTheManualsTable compares each cell with all its recorded verdicts, and plays one of its releases.
func TestTheManualsTable(t *testing.T) {
	verdicts := map[string]project.State{
		"yes":             project.RolledBack,
		"it exits with 1": project.Failed,
		"**no**":          project.Succeeded,
	}
	recorded := readMatrix(t)

	rows := readManualsTable(t)
	if len(rows) != len(manualRows) {
		t.Fatalf("the table has %d rows, want %d", len(rows), len(manualRows))
	}

	for _, cells := range rows {
		covers := manualRows[[2]string(cells)]
		if covers == nil {
			t.Fatalf("row %q is unknown", cells)
		}

		for column, n := range []novelty{crashes, failsAll, failsAPI} {
			want := verdicts[cells[2+column]]
			cases := slices.DeleteFunc(matrixCases(), func(m matrixCase) bool { return m.novelty != n || !covers(m) })

			recorded[cases[0].String()] = cases[0].play(t)
			for _, m := range cases {
				if got := recorded[m.String()].verdict; got != want {
					t.Errorf("%s is %s, and the manual says %q", m, got, cells[2+column])
				}
			}
		}
	}
}

func readManualsTable(t *testing.T) (rows [][]string) {
	page, err := os.ReadFile("../../../docs/reference/deploy.md")
	if err != nil {
		t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(page), "## Will a bad release be rolled back?")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "| ") && !strings.HasPrefix(line, "| the service is") {
			rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
		}
	}
	return rows
}

func TestEveryGoodReleaseSucceeds(t *testing.T) {
	recorded := readMatrix(t)
	for _, m := range matrixCases() {
		if got := recorded[m.String()].verdict; m.novelty.isGood() && got != project.Succeeded {
			t.Errorf("%s is recorded as %q", m, got)
		}
	}
}

func TestADeployShowsWhyItWaits(t *testing.T) {
	inCluster(t, func(c *cluster) {
		m := matrixCase{scope: oneService, access: byPort, replicas: 3, order: defaultOrder}
		c.deploy(c.readCompose(m.compose("v1")), project.Succeeded)

		d := c.apply(c.readCompose(m.compose("v2")))
		time.Sleep(3 * time.Second)

		d = ask[project.Deploy](c, "GET /skein/deploys/{id}", d.ID, nil)
		if got := d.Services[0].Pace; got != policy.ForProof.String() {
			c.Errorf("it waits for %q", got)
		}
	})
}
