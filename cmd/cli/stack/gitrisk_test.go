package stack

import (
	"cmp"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/variables"
	builder "skein/runtime/build/client"
)

// gitDeploy is a deploy of the stack shop from the working directory.
type gitDeploy struct {
	Options
	shell       string
	last        project.Source
	services    map[string]swarm.Service
	envIsShared bool // another stack reads .env

	credentials *[]string // gets what the builds are told to search for
}

func (g gitDeploy) prepare(t *testing.T) (*Deployment, error) {
	c := testCluster()
	for name, service := range g.services {
		service.Spec.Name = name
		service.Spec.Labels = map[string]string{"com.docker.stack.namespace": "shop", readerLabel: readerCompose}
		c.services = append(c.services, service)
	}

	g.Name = "shop"
	g.ComposeFirst = true
	g.Build = cmp.Or(g.Build, BuildAll)
	g.Record = func() (*project.Record, error) { return &project.Record{Source: &g.last}, nil }
	g.Check = func(check project.Check) (refused project.Refusals, _ error) {
		if g.envIsShared && !check.NewEnvFiles.IsEmpty() {
			refused.Risks = []project.Risk{{Name: ".env"}}
		}
		return refused, nil
	}
	g.Builder = func(o builder.Options, _ string) error {
		for _, names := range o.CredentialFilesByContext() {
			if g.credentials != nil {
				*g.credentials = append(*g.credentials, names...)
			}
		}
		return nil
	}

	source := must(Find(Input{Env: strings.Fields(g.shell)}))
	source.beginCommitLookup(t.Context())
	d := &Deployment{cluster: c, Options: g.Options, cli: &terminal{}, built: map[string]string{}}
	return d, d.prepare(t.Context(), source)
}

func TestWhichDeploysNeedGit(t *testing.T) {
	var (
		withToken = webWith(`environment: {TOKEN: "${TOKEN}"}`)
		seeded    = deployedWeb("/ci/site", "/s", project.SeedTarget("/s", "page"))
	)
	// An edit of .env needs no consent, unless it returns to the committed value.
	tokenFromCI := func(value string) project.Source {
		memory := variables.Memory{Stack: "shop"}.After([]variables.Offer{{Named: variables.OfVariable("TOKEN"), Text: value, Sources: []string{sourceCI}}})
		uses := []project.Use{{Kind: project.UseBuild, Text: []string{"${TOKEN}"}}}
		return project.Source{Values: map[string]string{"TOKEN": value}, Uses: uses, Memory: memory}
	}
	const build = "services: {web: {build: {dockerfile_inline: \"FROM os\\nCOPY %s\"}}}"

	tests := []struct {
		name, compose, script string
		deploy                gitDeploy
		concerns              []string // none: no answer is needed
	}{
		{name: "only the commit", compose: withToken},
		{name: "a build gets .env", compose: strings.Replace(build, "%s", ". .", 1), concerns: []string{".env may get into an image"}},
		{name: ".dockerignore drops it", compose: strings.Replace(build, "%s", ". .", 1), script: "echo .env >.dockerignore"},
		{name: "the Dockerfile names it", compose: strings.Replace(build, "%s", ".env .", 1)},
		{name: "a read-only folder has one", compose: webWith(`volumes: ["./site:/s:ro"]`), script: "cp .env site", concerns: []string{"./site/.env"}},
		{name: "that folder has none", compose: webWith(`volumes: ["./site:/s:ro"]`)},
		{
			name: "the tasks have it", compose: webWith(`volumes: ["./site:/s:ro"]`), script: "cp .env site",
			deploy: gitDeploy{services: deployedWeb("", "", "/s/.env")},
		},

		{name: "a new writable folder", compose: webWith(`volumes: [./site:/s]`), concerns: []string{"./site"}},
		{name: "one with seeds", compose: webWith(`volumes: [./site:/s]`), deploy: gitDeploy{services: seeded}, concerns: []string{"./site"}},
		{
			name: "one that never had seeds", compose: webWith(`volumes: [./site:/s]`), script: "cp .env site",
			deploy: gitDeploy{services: deployedWeb("/ci/site", "/s")},
		},
		{name: "folders for data", compose: webWith(`volumes: [./a:/a, ./b:/b, ./c:/c]`), script: "mkdir a b; touch b/.gitkeep .gitmodules"},

		{name: "a new override file", compose: withToken, script: "cp compose.yaml compose.override.yaml", concerns: []string{"compose.override.yaml"}},
		{
			name: "a deployed one", compose: withToken, script: "cp compose.yaml compose.override.yaml",
			deploy: gitDeploy{last: project.Source{Files: []project.SourceFile{{Name: "compose.override.yaml"}}}},
		},

		{name: "a key changes in .env", compose: withToken, deploy: gitDeploy{shell: "CI=1", last: tokenFromCI("live-2")}, concerns: []string{"TOKEN"}},
		{name: "it changes in the shell", compose: withToken, deploy: gitDeploy{shell: "CI=1 TOKEN=live-3", last: tokenFromCI("live-2")}},
		{name: "the key stays", compose: withToken, deploy: gitDeploy{shell: "CI=1", last: tokenFromCI("live-1")}},

		{name: "new settings in .env", compose: webWith(`environment: [MODE]`)},
		{name: "another stack reads them", compose: webWith(`environment: [MODE]`), deploy: gitDeploy{envIsShared: true}, concerns: []string{".env would be shared"}},

		{
			name: "several rules", compose: "services: {web: {build: ., volumes: [./site:/s]}}", script: "cp compose.yaml compose.override.yaml",
			concerns: []string{".env", "./site", "compose.override.yaml"},
		},
	}
	failures := []struct{ name, variable, value, says string }{
		{"another owner", "GIT_TEST_ASSUME_DIFFERENT_OWNER", "1", "safe.directory"},
		{"no git", "PATH", "", exec.ErrNotFound.Error()},
	}
	for _, test := range tests {
		for _, failure := range failures {
			t.Run(test.name+", "+failure.name, func(t *testing.T) {
				writeTree(t, map[string]string{"compose.yaml": test.compose, ".env": "TOKEN=live-1\nMODE=prod", "site/page": "a"})
				runScript(t, "git init -q; git add .; "+test.script)
				t.Setenv(failure.variable, failure.value)

				var credentials []string
				test.deploy.credentials = &credentials
				d, err := test.deploy.prepare(t)
				if err != nil {
					t.Fatal(err)
				}

				risks := append(d.stack.risks, must(d.envFileRisks())...)
				if len(risks) != min(len(test.concerns), 1) || len(credentials)+len(d.stack.notices) > 0 {
					t.Fatalf("got the risks %q, the credential files %q and the notices %v", risks, credentials, d.stack.notices)
				}
				for _, risk := range risks {
					contains(t, risk.Name, gitRiskName)
					contains(t, risk.Cause+risk.Fix, append(test.concerns, failure.says, "!credential", "!rotate", "!live-")...)
				}
			})
		}
	}
}

func TestAFailureOfGitStopsEveryBuild(t *testing.T) {
	tests := []struct {
		name    string
		options Options
	}{
		{name: "a deploy"},
		{name: "a plan", options: Options{Build: BuildForPlan}},
		{name: "a preview", options: Options{Preview: &preview.Preview{}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			writeTree(t, map[string]string{"compose.yaml": "services: {web: {build: .}}", "Dockerfile": "FROM os\nCOPY . .", ".env": "A=1"})
			runScript(t, "git init -q; echo damaged >.git/index")

			test.options.RefuseRisks = func(refusals []project.PlanNotice, askNow bool) error {
				if askNow && refusals[0].Allow == gitRiskName {
					return errors.New("refused")
				}
				return nil
			}
			d, err := gitDeploy{Options: test.options}.prepare(t)
			if !errors.As(err, new(refusedRisks)) || len(d.built) > 0 {
				t.Errorf("got the error %v after the builds %v", err, d.built)
			}
		})
	}
}

func TestWhoSaysThatAFailureOfGitIsAllowed(t *testing.T) {
	tests := []struct {
		name       string
		preview    *preview.Preview
		clientSays bool
	}{
		{name: "the plan of a deploy"},
		{name: "the client of a preview", preview: &preview.Preview{}, clientSays: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			writeTree(t, map[string]string{"compose.yaml": webWith(`volumes: [./site:/s]`), "site/page": "a"})
			runScript(t, "git init -q; echo damaged >.git/index")

			d := must(gitDeploy{Options: Options{Preview: test.preview, RefuseRisks: allowing(gitRiskName)}}.prepare(t))
			said := d.cli.(*terminal).String()
			if strings.Contains(said, "allowed: git fails") != test.clientSays {
				t.Errorf("the client says %q", said)
			}
		})
	}
}
