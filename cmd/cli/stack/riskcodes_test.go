package stack

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/opencontainers/go-digest"

	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
	builder "skein/runtime/build/client"
)

// riskInput is what a user deploys as the stack shop.
type riskInput struct {
	compose        string
	script         string // runs in the project's folder first
	shell          string
	noBuild        bool
	registryDigest string // of each image, if its registry has another one than the cluster
}

// shopDaemon has the stack's network, every image, and what the last deploy has sent.
type shopDaemon struct {
	daemonWithNetwork
	services []swarm.Service
	record   project.Record
}

func (d *shopDaemon) ServiceList(context.Context, client.ServiceListOptions) (client.ServiceListResult, error) {
	return client.ServiceListResult{Items: d.services}, nil
}

func (*shopDaemon) ImageInspect(context.Context, string, ...client.ImageInspectOption) (client.ImageInspectResult, error) {
	return client.ImageInspectResult{}, errdefs.ErrNotFound
}

type shopTerminal struct {
	terminal
	daemon *shopDaemon
}

func (t *shopTerminal) Client() client.APIClient { return t.daemon }

// deploy deploys from a new folder, and returns the codes that the review has for the managers.
func (d *shopDaemon) deploy(t *testing.T, in riskInput) (codes []project.RiskCode) {
	t.Helper()
	writeTree(t, map[string]string{"compose.yaml": in.compose})
	runScript(t, in.script)

	options := Options{Name: "shop", ResolveImage: "always", Build: BuildAll, ComposeFirst: true, Quiet: true, Check: managersRules}
	if in.noBuild {
		options.Build = BuildNone
	}
	options.Record = func() (*project.Record, error) { return &d.record, nil }
	options.Builder = func(builder.Options, string) error { return nil }
	options.LookUpImage = func(image, _ string) (found client.DistributionInspectResult, _ error) {
		found.Descriptor.Digest = digest.FromString(image)
		found.Descriptor.Annotations = map[string]string{project.AnnotationRegistryNotAsked: "true"}
		return found, nil
	}
	options.CompareImage = func(string, string) (found client.DistributionInspectResult, _ error) {
		found.Descriptor.Annotations = map[string]string{imagecheck.AnnotationRegistryDigest: in.registryDigest}
		return found, nil
	}

	source := must(Find(Input{Env: strings.Fields(in.shell)}))
	deployment, err := Prepare(t.Context(), &shopTerminal{daemon: d}, source, options)
	if err != nil {
		t.Fatal(err)
	}
	sent := must(deployment.Project(t.Context()))
	for _, risk := range deployment.Review(t.Context(), sent, nil).Risks {
		codes = append(codes, risk.Code)
	}

	d.record = project.Record{Source: deployment.stack.source}
	d.services = nil
	for _, service := range sent.Services {
		d.services = append(d.services, swarm.Service{ID: service.Spec.Name, Spec: service.Spec})
	}
	return codes
}

// riskCase has an input that one rule refuses, and a similar one that all rules pass.
type riskCase struct {
	code            project.RiskCode
	deployed        riskInput // comes before each of the two, if there is one
	refused, passed riskInput
}

func riskCases() []riskCase {
	const (
		plain       = "services: {web: {image: a}}\n"
		override    = "git init -q; cp compose.yaml compose.override.yaml"
		copiesAll   = `services: {web: {build: {dockerfile_inline: "FROM os\nCOPY . ."}}}`
		trackedEnv  = "echo MODE=prod >.env; git init -q; git add ."
		secondStack = "name: blog\nservices: {web: {image: acme/web, build: {dockerfile_inline: FROM os}}}"
		vendorImage = "services: {web: {image: acme/web}}"
		sidecar     = "services: {data: {image: a}, web: {image: a, volumes_from: [%q]}}"
		waits       = "services: {init: {image: a, deploy: {mode: %s}}, web: {image: a, depends_on: {init: {condition: %s}}}}"
	)
	withToken := webWith(`environment: {TOKEN: "${TOKEN}"}`)
	withEnvFile := webWith("env_file: app.env")

	return []riskCase{
		{
			code:    project.RiskIgnoredFile,
			refused: riskInput{compose: plain, script: override + "; echo compose.override.yaml >.gitignore"},
			passed:  riskInput{compose: plain, script: override},
		},
		{
			code:    project.RiskGitFails,
			refused: riskInput{compose: copiesAll, script: trackedEnv + "; echo damaged >.git/index"},
			passed:  riskInput{compose: copiesAll, script: trackedEnv},
		},
		{
			code:     project.RiskOtherProject,
			deployed: riskInput{compose: plain + "name: shop"},
			refused:  riskInput{compose: plain + "name: blog"},
			passed:   riskInput{compose: plain + "name: ${NAME:-shop}"},
		},
		{
			code:     project.RiskReplacedBuild,
			deployed: riskInput{compose: secondStack},
			refused:  riskInput{compose: secondStack, noBuild: true},
			passed:   riskInput{compose: secondStack},
		},
		{
			code:    project.RiskHiddenImage,
			refused: riskInput{compose: vendorImage, registryDigest: digest.FromString("a newer release").String()},
			passed:  riskInput{compose: vendorImage},
		},
		{
			code:    project.RiskRebuiltRelease,
			refused: riskInput{compose: "services: {web: {image: 'acme/app:2', build: {dockerfile_inline: FROM os}}}", registryDigest: "sha256:1"},
			passed:  riskInput{compose: "services: {web: {image: 'acme/app:2', build: {dockerfile_inline: FROM os}}}"},
		},
		{
			code:     project.RiskLostCredential,
			deployed: riskInput{compose: withToken, shell: "TOKEN=Xk9mQ2vLr7Tz41Wp"},
			refused:  riskInput{compose: withToken, shell: "TOKEN="},
			passed:   riskInput{compose: withToken},
		},
		{
			code:    project.RiskIgnoredKey,
			refused: riskInput{compose: fmt.Sprintf(sidecar, "data")},
			passed:  riskInput{compose: fmt.Sprintf(sidecar, "container:data")},
		},
		{
			code:     project.RiskKeptNetwork,
			deployed: riskInput{compose: plain},
			refused:  riskInput{compose: plain + "networks: {default: {internal: true}}"},
			passed:   riskInput{compose: plain + "networks: {default: {internal: false}}"},
		},
		{
			code:    project.RiskWaitForNoJob,
			refused: riskInput{compose: fmt.Sprintf(waits, "global", project.Completed)},
			passed:  riskInput{compose: fmt.Sprintf(waits, "global-job", project.Completed)},
		},
		{
			code:    project.RiskCutCommand,
			refused: riskInput{compose: webWith("command: migrate && serve")},
			passed:  riskInput{compose: webWith(`command: sh -c "migrate && serve"`)},
		},
		{
			code:    project.RiskCutValue,
			refused: riskInput{compose: withEnvFile, script: `echo 'PW=Xk9$mQ2v' >app.env`},
			passed:  riskInput{compose: withEnvFile, script: `echo 'PW=Xk9$$mQ2v' >app.env`},
		},
		{
			code:    project.RiskMisreadHeader,
			refused: riskInput{compose: webWith(`routes: [{host: a.test, port: 80, response-headers: {"-Server": null}}]`)},
			passed:  riskInput{compose: webWith(`routes: [{host: a.test, port: 80, response-headers: {"Server": null}}]`)},
		},
	}
}

func TestEachRuleOfTheClientRefusesAndPasses(t *testing.T) {
	cases := riskCases()
	for _, c := range cases {
		if !slices.Contains(project.ClientRisks, c.code) {
			t.Errorf("project.ClientRisks lacks %q", c.code)
		}
	}

	for _, code := range project.ClientRisks {
		if code == project.RiskMistakenName {
			continue // Package deploy finds it, and has its cases in TestAMistakenNameRefusesAndPasses.
		}

		t.Run(string(code), func(t *testing.T) {
			i := slices.IndexFunc(cases, func(c riskCase) bool { return c.code == code })
			if i < 0 || cases[i].refused.compose == "" || cases[i].passed.compose == "" {
				t.Fatal("riskCases needs an input that this rule refuses, and one that it passes")
			}

			c := cases[i]
			codesOf := func(in riskInput) []project.RiskCode {
				var daemon shopDaemon
				if c.deployed.compose != "" {
					daemon.deploy(t, c.deployed)
				}
				return daemon.deploy(t, in)
			}

			if got := codesOf(c.refused); !slices.Equal(got, []project.RiskCode{code}) {
				t.Errorf("the input to refuse has the risks %q, want only %q", got, code)
			}
			if got := codesOf(c.passed); len(got) > 0 {
				t.Errorf("the input to pass has the risks %q", got)
			}
		})
	}
}
