package stack

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/preview"
	"skein/manager/api/project"
)

// warningsOfMisreadKeys returns what the deploy of a preview prints, which no gate judges.
func warningsOfMisreadKeys(source *Source, s *Stack) string {
	d := &Deployment{cluster: testCluster(), stack: s, Options: Options{Preview: &preview.Preview{}}}
	d.judgeMisreadKeys(source)
	return stackfile.Format(s.warnings)
}

func TestOnlyTheEditThatIsMisreadIsARisk(t *testing.T) {
	agent := func(keys string) string { return "services: {agent: {deploy: {mode: global}, " + keys + "}}\n" }
	plain := agent("image: a")
	cut := agent("image: a, command: a && b")
	dashed := agent(`image: a, routes: [{host: a.test, response-headers: {"-Server": null}}]`)
	internal := plain + "networks: {default: {internal: true}}"

	for _, test := range []struct {
		name          string
		before, after string // before is empty if the cluster has no files
		risk          string
		warns         bool
	}{
		{name: "a new service", before: plain, after: strings.Replace(cut, "agent", "web", 1), risk: "compose_web.command"},
		{name: "a command gets a second part", before: agent("image: a, command: a"), after: cut, risk: "compose_agent.command"},
		{name: "a cut command gets a new image", before: cut, after: agent("image: b, command: a && b"), warns: true},
		{name: "the deployed files are unknown", after: cut, warns: true},
		{name: "a new header", before: plain, after: dashed, risk: "Server"},
		{name: "a header stays", before: dashed, after: strings.Replace(dashed, "a.test", "b.test", 1), warns: true},
		{name: "a network is to be internal", before: plain, after: internal, risk: "compose_default"},
		{name: "it was to be so before", before: internal, after: internal},
		{name: "a network is to be encrypted", before: plain, after: plain + `networks: {default: {driver_opts: {encrypted: ""}}}`, risk: "compose_default"},
		{name: "a network gets a label", before: plain, after: plain + "networks: {default: {labels: {a: b}}}"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", test.after)
			cluster := testCluster()
			cluster.APIClient = daemonWithNetwork{}
			cluster.services[1].ID = "agent"
			var deployed project.Source
			if test.before != "" {
				deployed.Files = []project.SourceFile{{Name: "a.yml", Text: test.before}}
			}

			d, said := prepareAfter(t, cluster, &deployed, Options{})
			var names []string
			for _, risk := range d.stack.risks {
				names = append(names, risk.Name)
			}
			if strings.Join(names, " ") != test.risk || strings.Contains(said, "warning") != test.warns {
				t.Errorf("the risks are %+v, and it says %q", d.stack.risks, said)
			}

			for _, spec := range d.stack.Services {
				cluster.services[1].Spec.Name = spec.Name
			}
			next, said := prepareAfter(t, cluster, d.stack.source, Options{})
			if len(next.stack.risks) > 0 || said != "" {
				t.Errorf("the next deploy has the risks %+v, and says %q", next.stack.risks, said)
			}
		})
	}
}

func TestOnlyANewWaitForAServiceThatIsNoJobIsARisk(t *testing.T) {
	const file = "services: {agent: {image: a, deploy: {mode: global}}, web: {image: a, depends_on: {agent: {condition: %s}}}}\n"
	waits := fmt.Sprintf(file, project.Completed)

	for _, test := range []struct {
		name, before, risk string
	}{
		{name: "the condition is new", before: fmt.Sprintf(file, "service_started"), risk: "compose_web.depends_on"},
		{name: "the condition stays", before: waits},
	} {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", waits)
			cluster := testCluster()
			cluster.services[1].ID = "agent"
			web := cluster.services[1]
			web.ID = "web"
			web.Spec.Name = "compose_web"
			web.Spec.Mode = swarm.ServiceMode{Replicated: &swarm.ReplicatedService{}}
			cluster.services = append(cluster.services, web)

			deployed := project.Source{Files: []project.SourceFile{{Name: "a.yml", Text: test.before}}}
			d, said := prepareAfter(t, cluster, &deployed, Options{})
			var names []string
			for _, risk := range d.stack.risks {
				names = append(names, risk.Name)
			}

			warns := strings.Contains(said, "would not wait for the end of compose_agent")
			if strings.Join(names, " ") != test.risk || warns != (test.risk == "") {
				t.Errorf("the risks are %+v, and it says %q", d.stack.risks, said)
			}
		})
	}
}
