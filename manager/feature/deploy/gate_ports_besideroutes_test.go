package deploy

import (
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// TestAPortBesideARoute reads Compose files, since only the client sees "0.0.0.0:".
func TestAPortBesideARoute(t *testing.T) {
	const web = `web: {image: x, routes: ["a.test:80"]}`
	beside := func(service, ports string) string {
		return "services: {" + web + ", " + service + ": {image: x, ports: [" + ports + "]}}"
	}

	for _, test := range []struct {
		name, deployed, file string
		isStackDeploy        bool
		want, wantsText      string
	}{
		{name: "a first deploy", file: beside("adminer", `"8081:8080"`), want: "8081", wantsText: "127.0.0.1:8081:8080"},
		{name: "a new service", deployed: "services: {" + web + "}", file: beside("adminer", `"8081:8080"`), want: "8081"},
		{name: "the cluster chooses the number", file: beside("adminer", `"8080"`), want: "8080", wantsText: "0.0.0.0::8080"},
		{name: "in host mode", file: beside("adminer", "{target: 8080, published: 8081, mode: host}"), want: "8081"},
		{name: "a range", file: beside("media", `"4000-4002:5000-5002/udp"`), want: "4000", wantsText: "0.0.0.0:4000-4002:5000-5002/udp"},
		{name: "only one has an address", file: beside("mail", `"0.0.0.0:25:25", "26:26", "25:25/udp"`), want: "25 26"},
		{name: "its address is taken away", deployed: beside("adminer", `"127.0.0.1:8081:8080"`), file: beside("adminer", `"8081:8080"`), want: "8081"},

		{name: "on loopback", file: beside("adminer", `"127.0.0.1:8081:8080"`)},
		{name: "on a private address", file: beside("adminer", `"10.0.0.5:8081:8080"`)},
		{name: "public on purpose", file: beside("mail", `"0.0.0.0:25:25", "[::]:587:587", "0.0.0.0:4000-4002:4000-4002/udp"`)},
		{name: "a known database closes", file: beside("db", `"5432:5432"`), wantsText: "skein port-forward"},
		{name: "the service has a route", file: `services: {web: {image: x, routes: ["a.test:80"], ports: ["8081:8080"]}}`},
		{name: "the stack has none", file: `services: {web: {image: x}, adminer: {image: x, ports: ["8081:8080"]}}`},
		{name: "stack deploy", file: beside("adminer", `"8081:8080"`), isStackDeploy: true},
		{name: "public before", deployed: beside("mail", `"25:25"`), file: beside("mail", `"25:25"`)},
		{name: "under another number", deployed: beside("mail", `"25:25"`), file: beside("mail", `"2525:25"`)},
		{name: "a renamed service", deployed: beside("mail", `"25:25"`), file: beside("smtp", `"25:25"`)},
		{name: "the route is new", deployed: `services: {mail: {image: x, ports: ["25:25"]}}`, file: beside("mail", `"25:25"`)},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				if test.deployed != "" {
					deployed, _ := c.readManualFile(test.deployed)
					c.deploy(byStackDeploy(deployed), project.Succeeded)
				}

				file, review := c.readManualFile(test.file)
				file.RunJobs = test.isStackDeploy
				plan := c.planReviewed(file, review)

				notices := string(ledger.Encode(plan.Notices))
				if got := atStake(plan); got != test.want || !strings.Contains(notices, test.wantsText) {
					c.Errorf("at stake: %q, want %q and the text %q: %s", got, test.want, test.wantsText, notices)
				}
			})
		})
	}
}
