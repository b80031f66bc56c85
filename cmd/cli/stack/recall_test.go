package stack

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

// step is a deploy from the current directory, after a shell command has changed the checkout.
type step struct {
	setup, dir      string
	files, envFiles string
	want            string // a part of what deployStep returns
}

// deployStep returns the environment of the service web, the recorded inputs, the gate's facts and what the user was told; or the error.
func (tm *team) deployStep(s step) string {
	tm.Helper()
	source := Later(Input{Files: strings.Fields(s.files), EnvFiles: strings.Fields(s.envFiles), Stdin: strings.NewReader(webWith("user: stdin"))})
	if s.files != "" {
		source = must(Find(source.in))
	}
	source.in.Reader = readerCompose
	source.typed.Reader = readerCompose

	options := Options{Name: "app", ResolveImage: "never", Build: BuildNone, Record: func() (*project.Record, error) { return &tm.record, nil }}
	if err := source.Recall(&options); err != nil {
		return err.Error()
	}
	var said strings.Builder
	source.nameRepeatedFiles(&said)
	d := &Deployment{cluster: tm.cluster, Options: options, cli: &terminal{}}
	if err := d.prepare(tm.Context(), source); err != nil {
		return err.Error()
	}

	web := d.stack.Services["web"]
	tm.cluster.services = []swarm.Service{{Spec: *web}}
	tm.record.Source = d.stack.source
	inputs := d.stack.source.Inputs
	return "env=" + strings.Join(web.TaskTemplate.ContainerSpec.Env, ",") + " user=" + web.TaskTemplate.ContainerSpec.User +
		" f=" + strings.Join(inputs.Files, ",") + " e=" + strings.Join(inputs.EnvFiles, ",") + " read=" + strings.Join(inputs.ReadEnvFiles, ",") +
		" new=" + asJSON(d.newEnvFiles.Files) + " said=" + said.String() + ";"
}

func TestWhatAStackRemembers(t *testing.T) {
	const checkout = `mkdir -p app/sub; cd app; git init -q
echo 'services: {web: {image: a, environment: {KEY: $KEY}}}' >compose.yaml
echo 'services: {web: {user: staging}}' | tee staging.yaml >../outside.yaml
echo KEY=live >.env; echo KEY=test >staging.env; echo KEY=outside >../outside.env`
	const withEnvFile = "echo 'services: {web: {image: a, env_file: .env}}' >compose.yaml; "
	staging := step{files: "compose.yaml staging.yaml", envFiles: "staging.env", want: `"Path":"staging.env","IsTyped":true`}

	const inDeploy = "mkdir deploy; mv *.yaml *.env .env deploy; "
	const export = "cp -r . ../copy; rm -rf ../copy/.git; echo KEY=copy >../copy/deploy/staging.env"
	const recorded = " user=staging f=compose.yaml,staging.yaml e=staging.env read=staging.env new=null"
	nested := step{setup: inDeploy, files: "deploy/compose.yaml deploy/staging.yaml", envFiles: "deploy/staging.env", want: `"Path":"staging.env"`}
	atTheTop := step{want: "KEY=test" + recorded}

	tests := []struct {
		name  string
		steps []step
	}{
		{"the defaults", []step{{want: `f= e= read=.env new=[{"Path":".env"}] said=;`}, {want: "read=.env new=null said=;"}}},
		{"both flags", []step{staging, {want: "env=KEY=test user=staging"}, {want: "deploy: -f compose.yaml -f staging.yaml --env-file staging.env\n"}}},
		{"from a subfolder", []step{staging, {dir: "app/sub", want: "env=KEY=test user=staging f=compose.yaml,staging.yaml e=staging.env"}}},
		{"-f replaces its own kind", []step{staging, {files: "compose.yaml", want: "env=KEY=test user= "}}},
		{"--env-file replaces its own kind", []step{staging, {envFiles: ".env", want: "env=KEY=live user=staging"}}},
		{"back to the defaults", []step{staging, {files: "compose.yaml", envFiles: ".env"}, {want: "read=.env new=null said=;"}}},
		{"a missing Compose file", []step{staging, {setup: "rm staging.yaml", want: "staging.yaml, which is missing here"}}},
		{"a missing env file", []step{staging, {setup: "rm staging.env", want: "env=KEY=test"}, {want: "e=staging.env read=staging.env new=null"}}},
		{"a missing env file that is typed", []step{staging, {setup: "rm staging.env", envFiles: "staging.env", want: "open staging.env"}}},
		{"a missing .env", []step{{}, {setup: "rm .env", want: "env=KEY=live user= f= e= read=.env "}}},
		{"a missing file that has overridden another", []step{{envFiles: ".env staging.env"}, {setup: "rm staging.env", want: "env=KEY=test"}}},
		{"a missing file beside an included one", []step{
			{setup: "mv compose.yaml web.yaml; echo 'include: [web.yaml]' >compose.yaml", envFiles: "staging.env"},
			{setup: "rm staging.env", want: "env=KEY=test"},
		}},
		{"an env file outside", []step{{envFiles: "../outside.env", want: "e=- read= "}, {want: "env=KEY=outside user= f= e=- "}}},
		{"an env file that now links to outside", []step{staging, {setup: "ln -sf ../outside.env staging.env", want: "env=KEY=test"}}},
		{"a Compose file that now links to outside", []step{staging, {setup: "ln -sf ../outside.yaml staging.yaml", want: "is outside the project"}}},
		{"a .env that links to outside", []step{{setup: "ln -sf ../outside.env .env", envFiles: ".env", want: "e= read=.env"}}},
		{"standard input", []step{staging, {files: "-", want: "user=stdin f=- "}, {want: "env=KEY=test user= f= "}}},
		{"half of the Compose files outside", []step{{files: "compose.yaml ../outside.yaml"}, {want: "name all files with -f"}}},
		{"from above the folder, and from inside", []step{
			{dir: ".", files: "app/compose.yaml", envFiles: "app/staging.env", want: "f=compose.yaml e=staging.env"},
			{want: "f=compose.yaml e=staging.env read=staging.env new=null"},
			{setup: "echo KEY=next >staging.env", dir: ".", files: "app/compose.yaml", want: "env=KEY=next"},
		}},
		{"from the top and from the files' folder", []step{nested, {dir: "app/deploy", want: "KEY=test" + recorded}, atTheTop}},
		{"an export of the top", []step{nested, {setup: export, dir: "copy", want: "KEY=copy" + recorded}, atTheTop}},
		{"an export of the files' folder", []step{nested, {setup: export, dir: "copy/deploy", want: "KEY=copy" + recorded}, atTheTop}},
		{"no checkout at all", []step{{setup: "rm -rf .git"}, nested, {dir: "app/deploy", want: recorded}, atTheTop}},
		{"another app's folder", []step{nested, {setup: "cp deploy/*.yaml sub", dir: "app/sub", want: "in the folder of other ones"}}},
		{"a missing file beside a default one", []step{nested, {setup: "mv deploy/*.yaml .", want: "deploy/compose.yaml, which is missing"}}},
		{"-f in another folder", []step{staging, {setup: "cp compose.yaml sub", files: "sub/compose.yaml", want: "KEY=test user= f=compose.yaml e=../staging.env"}}},
		{"the way back to .env", []step{{}, {envFiles: "staging.env"}, {setup: "rm staging.env", want: "pass --env-file .env\n"}}},
		{"the way back after a file outside", []step{{envFiles: "../outside.env"}, {want: "pass --env-file .env\n"}}},
		{"no way to another stack's .env", []step{staging, {setup: "rm staging.env", want: "are kept)\n;"}}},
		{"a file that gives no value", []step{{setup: "echo OTHER=1 >.env", want: "read= new=null"}}},
		{"tracked defaults", []step{{setup: withEnvFile + "echo LEVEL=info >.env; git add .", want: "read=.env new=null"}}},
		{"a tracked credential", []step{{setup: withEnvFile + "echo DB_PASSWORD=s3cr3t-4711 >.env; git add .", want: `"Path":".env"`}}},
		{"env_file beside --env-file", []step{{setup: withEnvFile, envFiles: "staging.env", want: `new=[{"Path":".env","IsOfService":true}]`}}},
		{"env_file from a variable", []step{{
			setup:    withEnvFile + `sed -i 's/\.env/"${ENV_FILE:-.env}"/' compose.yaml; echo ENV_FILE=staging.env >>staging.env`,
			envFiles: "staging.env", want: "KEY=test user= f= e=staging.env read=staging.env ",
		}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			top := t.TempDir()
			shell := func(script string) {
				if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			t.Chdir(top)
			shell(checkout)

			tm := newTeam(t)
			for i, s := range test.steps {
				t.Chdir(top + "/app")
				shell(s.setup)
				if s.dir != "" {
					t.Chdir(top + "/" + s.dir)
				}

				if got := tm.deployStep(s); !strings.Contains(got, s.want) {
					t.Errorf("deploy %d: got %q, want %q in it", i+1, got, s.want)
				}
			}
		})
	}
}

func TestARecordedPathStaysInTheProject(t *testing.T) {
	writeTree(t, map[string]string{"app/compose.yaml": "{}", "app/-": "{}", "private": "{}"})
	private := absolutePath("private")
	t.Chdir("app")

	for _, name := range []string{"../private", "sub/../../private", private, "-", ""} {
		if path, err := findRoot().locate(name); err == nil {
			t.Errorf("%q leads to %s", name, path)
		}
	}
}

func TestTheWebUIKeepsWhatAStackRemembers(t *testing.T) {
	tm := newTeam(t)
	inputs := project.Inputs{Project: "shop", Files: []string{"a.yml"}, EnvFiles: []string{"prod.env"}, ReadEnvFiles: []string{"prod.env"}}
	tm.record = project.Record{Source: &project.Source{Inputs: inputs}}

	tm.deployFrom(checkout{webUI: true}, webWith("user: edited"))
	if got := tm.record.Source.Inputs; asJSON(got) != asJSON(inputs) {
		t.Errorf("got %+v, want %+v", got, inputs)
	}
}
