package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// TestGatesOutlastDeploysAndRollbacks uses allowlists. Package protection tests that passwords follow the same rules.
func TestGatesOutlastDeploysAndRollbacks(t *testing.T) {
	spell := strings.NewReplacer(
		"OPEN", "routes.0=a.test", "CLOSED", "routes.0=a.test routes.0.allow=::1", "OFF", "routes.0=a.test routes.0.allow=off",
		"PART", "routes.1=a.test/x", "ADMIN", "routes.1=a.test/x routes.1.allow=::1",
	)
	for _, row := range []struct{ script, want string }{
		{"deploy web:a OPEN; update web:a CLOSED; deploy web:b OPEN", "web:b a.test!"},
		{"deploy web:a OPEN; update web:a OPEN ADMIN; deploy web:b OPEN", "web:b a.test a.test/x!"},
		{"deploy web:a CLOSED; deploy web:a OFF; deploy web:a OPEN", "web:a a.test"},
		{"deploy web:a CLOSED; update web:a OPEN; deploy web:b OPEN", "web:b a.test"},
		{"deploy web:a CLOSED; deploy api:a OPEN", "api:a a.test!"},
		{"deploy web:a CLOSED; deploy-for-good web:sick + api:a OPEN after=web; deploy api:a OPEN", "api:a a.test!"},
		{"deploy web:a CLOSED; deploy-for-good web:a + db:sick + api:a OPEN after=db", "db:sick + web:a a.test!"},
		{"deploy web:a CLOSED; deploy web:hang OPEN &; docker web:b OPEN", "web:b a.test!"},

		{"docker web:a CLOSED; docker web:b OPEN &", "web:b a.test!"},
		{"docker web:a CLOSED; docker web:b OFF", "web:b a.test"},
		{"docker web:a CLOSED; docker api:a OPEN &", "api:a a.test!"},
		{"docker web:a CLOSED; docker api:a OPEN", "api:a a.test!"},
		{"docker web:a CLOSED; docker api:a OPEN + web:a", "api:a a.test! + web:a"},
		{"docker web:a CLOSED; docker api:a OFF + web:a", "api:a a.test + web:a"},
		{"docker web:a CLOSED + api:a; docker web:a + api:a OPEN &", "api:a a.test! + web:a"},
		{"docker web:a OPEN ADMIN; docker web:a OPEN + api:a PART", "api:a a.test/x! + web:a a.test"},
		{"docker web:a CLOSED + api:a PART; docker api:a PART + web:a", "api:a a.test/x! + web:a"},

		{"deploy web:a OFF; deploy web:b CLOSED; rollback", "web:a a.test!"},
		{"deploy web:a OPEN; deploy api:b CLOSED; rollback", "web:a a.test!"},
		{"deploy web:a OPEN; deploy web:b OPEN; deploy web:c OPEN ADMIN; rollback; rollback", "web:a a.test a.test/x!"},
		{"deploy web:a OPEN; deploy web:b OPEN; update web:b CLOSED; rollback; rollback", "web:a a.test!"},
		{"deploy web:a OPEN; deploy web:sick CLOSED", "web:a a.test!"},
		{"deploy web:a OPEN failure=rollback; deploy web:sick CLOSED failure=rollback", "web:a a.test!"},
		{"deploy web:a CLOSED; deploy web:sick OFF", "web:a a.test!"},
		{"docker web:a OPEN; docker web:sick CLOSED", "web:a a.test!"},

		{"deploy web:a OPEN failure=rollback; update web:sick failure=rollback CLOSED", "web:a a.test!"},
		{"deploy web:a OPEN; update web:a OPEN ADMIN; docker-rollback", "web:a a.test a.test/x!"},
		{"deploy web:a OPEN; update web:b OPEN; update web:c CLOSED; service-rollback; service-rollback", "web:a a.test!"},
		{"deploy web:a OPEN; update web:b OPEN; update web:b CLOSED; service-rollback; service-rollback", "web:a a.test!"},
		{"deploy web:a + api:a PART; update web:b CLOSED; service-to 1", "api:a a.test/x! + web:a"},
	} {
		t.Run(row.script, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.playWithPolicies(spell.Replace(row.script))
				if got := c.describeGates(); got != row.want {
					c.Errorf("got %s, want %s", got, row.want)
				}
			})
		})
	}
}

// describeGates lists the services with their routes, and marks those with a gate.
func (c *cluster) describeGates() string {
	var services []string
	c.store.View(func(tx store.ReadTx) {
		for _, svc := range ledger.ServicesOf(tx, "shop") {
			text := describePolicies(svc)
			for _, r := range route.Of(svc.Spec.Labels) {
				text += " " + r.String()
				if r.Gated() {
					text += "!"
				}
			}
			services = append(services, text)
		}
	})
	slices.Sort(services)
	return strings.Join(services, " + ")
}
