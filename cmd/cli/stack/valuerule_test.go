package stack

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// valueDeploy is one deploy of a story about values.
type valueDeploy struct {
	file    string // if it is not that of the story
	shell   string
	dotEnv  string
	appEnv  string // app.env
	prodEnv string // prod.env, which --env-file names
	stored  string // by "skein env set"
	isPiped bool   // as with "-f -"
	inGit   bool   // the files are committed
	who     string // has a folder of their own
	allow   string
	before  func(*team)
}

// deployValues returns the specs of a deploy and what it has printed. Its risks count as allowed.
func (tm *team) deployValues(step valueDeploy, file, reader string) (specs, said string, risks []project.Risk, _ error) {
	if step.before != nil {
		step.before(tm)
	}
	if name, value, isSet := strings.Cut(step.stored, "="); isSet {
		tm.record.Variables = []project.Variable{{Name: name, Value: value, Origin: project.OriginSet}}
	}

	tm.enterFolderOf(step.who)
	files := map[string]string{"a.yml": cmp.Or(step.file, file), "password.txt": "live-1\n", ".env": step.dotEnv, "app.env": step.appEnv, "prod.env": step.prodEnv}
	for name, text := range files {
		if text == "" {
			_ = os.Remove(name) // It may not be there.
		} else if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			tm.Fatal(err)
		}
	}
	if step.inGit {
		track(".")
		must(exec.Command("git", "-c", "user.name=a", "-c", "user.email=a@shop.test", "commit", "--allow-empty", "-m", "files").Output())
	}
	in := Input{Files: []string{"a.yml"}, Env: strings.Fields(step.shell), Reader: cmp.Or(reader, readerCompose)}
	if step.isPiped {
		in.Files = []string{"-"}
		in.Stdin = strings.NewReader(file)
	}
	if step.prodEnv != "" {
		in.EnvFiles = []string{"prod.env"}
	}

	out := &terminal{}
	options := Options{Name: "app", Build: BuildNone, Allow: strings.Fields(step.allow), Record: func() (*project.Record, error) { return &tm.record, nil }}
	d := &Deployment{cluster: tm.cluster, Options: options, cli: out}
	if err := d.prepare(tm.Context(), must(Open(in))); err != nil {
		return "", "", nil, err
	}

	tm.cluster.services = nil
	for _, spec := range sorted(d.stack.Services) {
		tm.cluster.services = append(tm.cluster.services, swarm.Service{Spec: *spec})
	}

	sent := project.Project{Source: d.stack.source}
	for _, service := range tm.cluster.services {
		sent.Services = append(sent.Services, project.Service{Spec: service.Spec})
	}
	memory := variables.Memory{ValueMemory: orZero(tm.record.Source).Memory, Stack: "app"}
	d.stack.source.Memory = memory.After(variables.OffersOf(*d.supply, &sent))
	tm.record = project.Record{Source: d.stack.source, Variables: tm.record.Variables}

	said = out.String()
	for _, notice := range d.Notices() {
		said += notice.Text + "\n"
	}
	return asJSON(tm.cluster.services), said, d.stack.risks, nil
}

func (tm *team) enterFolderOf(who string) {
	if tm.folders == nil {
		tm.folders = map[string]string{}
	}
	if tm.folders[who] == "" {
		tm.folders[who] = tm.TempDir()
	}
	tm.Chdir(tm.folders[who])
}

// rotateByHand does what "service update --env-add TOKEN=live-9" does.
func rotateByHand(tm *team) {
	variables.WriteEnvironment(&tm.cluster.services[0].Spec, map[string]string{"TOKEN": "live-9"})
}

func overlookDotEnv(*team) {
	must(exec.Command("git", "update-index", "--assume-unchanged", ".env").Output())
}

// forgetSources leaves the record as 0.16.0 has written it.
func forgetSources(tm *team) { tm.record.Source.Memory = project.ValueMemory{} }

func removeStack(tm *team) {
	tm.record.RemovedEnv = map[string][]string{}
	for _, service := range tm.cluster.services {
		tm.record.RemovedEnv[service.Spec.Name] = service.Spec.TaskTemplate.ContainerSpec.Env
	}
	tm.cluster.services = nil
}

func purgeStack(tm *team) {
	tm.record.Purged = true
	tm.cluster.services = nil
}

func forgetFiles(tm *team) { tm.record.Source = nil }

// unsetToken does what the managers do for "skein env unset TOKEN".
func unsetToken(tm *team) {
	delete(tm.record.Source.Values, "TOKEN")
	tm.record.Source.Uses = slices.DeleteFunc(tm.record.Source.Uses, func(use project.Use) bool { return use.Kind == project.UseEnvFile && use.Key == "TOKEN" })
}

func TestWhatBecomesOfDeployedValues(t *testing.T) {
	type deploys = []valueDeploy
	var (
		plain       = webWith(`environment: {TOKEN: "${TOKEN}"}`)
		withDefault = webWith(`environment: {TOKEN: "${TOKEN:-change-me}", DEBUG: "${DEBUG:-no}"}`)
		required    = webWith(`environment: {TOKEN: "${TOKEN:?}"}`)
		inURL       = webWith(`environment: {URL: "postgres://shop:${WORD:-dev}@db/${DB:-shop}"}`)
		envFile     = webWith(`env_file: app.env`)
		tagged      = `services: {web: {image: "app:${TAG}", environment: {LEVEL: "${LEVEL}"}}}`
		secret      = "\nsecrets: {token: {file: password.txt}}"

		laptop     = valueDeploy{dotEnv: "TOKEN=live-1\nDEBUG=sql"}
		withAppEnv = valueDeploy{appEnv: "TOKEN=live-1\nDEBUG=sql"}
		fromShell  = valueDeploy{shell: "TOKEN=live-1"}

		committed = valueDeploy{dotEnv: "TOKEN=change-me", inGit: true}
		realInCI  = valueDeploy{dotEnv: "TOKEN=change-me", inGit: true, shell: "TOKEN=live-1"}
		withMode  = webWith(`environment: {MODE: "${MODE:-dev}"}`)
		prodMode  = valueDeploy{dotEnv: "MODE=prod"}
		maintMode = valueDeploy{dotEnv: "MODE=prod", shell: "MODE=maint"}
		inCI      = func(shell string) valueDeploy { return valueDeploy{who: "runner", shell: "CI=true " + shell} }
		rotation  = inCI("TOKEN=live-2 DEBUG=http")
		withCI    = func(then ...valueDeploy) deploys {
			return append(deploys{laptop, inCI("TOKEN=live-1"), rotation}, then...)
		}
		settings = "MAX_TOKENS=100\nSORT_KEY=name\nPARTITION_KEY=id\nCACHE_KEY=v1\nPUBLIC_KEY=MFkw+13x\nSTRIPE_PUBLISHABLE_KEY=pk_live_51x"
	)

	for _, test := range []struct {
		name, file, reader string
		deploys            deploys
		// These describe the last deploy.
		has, says, atStake, failure string
		isRoutine                   bool // It changes nothing and prints nothing.
	}{
		{name: "CI keeps a value with a default", file: withDefault, deploys: deploys{laptop, {}, {}}, isRoutine: true},
		{name: "CI keeps a required value", file: required, deploys: deploys{laptop, {}, laptop, {}}, isRoutine: true},
		{name: "CI keeps the other operators", file: webWith(`command: "run ${TOKEN-x} ${DEBUG:+-v}"`), deploys: deploys{laptop, {}}, isRoutine: true},
		{name: "CI keeps an env_file", file: envFile, deploys: deploys{withAppEnv, {}, {}}, isRoutine: true},
		{name: "CI keeps profiles", file: profilesFile, deploys: deploys{{dotEnv: "COMPOSE_PROFILES=jobs"}, {}}, isRoutine: true},
		{name: "CI repeats a value", file: required, deploys: deploys{laptop, fromShell, {}}, isRoutine: true},
		{name: "CI repeats a value beside placeholders", file: plain, deploys: deploys{laptop, {shell: "TOKEN=live-1", dotEnv: "TOKEN=todo"}}, isRoutine: true},

		{name: "removed", file: required, deploys: deploys{laptop, {before: removeStack}}, isRoutine: true},
		{name: "removed, with an env_file", file: envFile, deploys: deploys{withAppEnv, {before: removeStack}}, isRoutine: true},
		{name: "removed, with profiles", file: profilesFile, deploys: deploys{{dotEnv: "COMPOSE_PROFILES=jobs"}, {before: removeStack}}, isRoutine: true},
		{name: "removed, from the shell", file: plain, deploys: deploys{fromShell, {before: removeStack}}, isRoutine: true},
		{name: "removed, and the env_file emptied", file: envFile, deploys: deploys{withAppEnv, {before: removeStack, appEnv: "\n"}}, atStake: "TOKEN"},
		{name: "removed with its volumes", file: withDefault, deploys: deploys{laptop, {before: purgeStack}}, has: "TOKEN=change-me"},

		{name: "a required value from the shell", file: required, deploys: deploys{fromShell, {}}, isRoutine: true},
		{name: "a required setting from the shell", file: webWith(`hostname: "${HOST:?}"`), deploys: deploys{{shell: "HOST=shop"}, {}}, isRoutine: true},
		{name: "a required tag", file: `services: {web: {image: "app:${TAG:?}"}}`, deploys: deploys{{shell: "TAG=1"}, {}}, isRoutine: true},
		{
			name: "the required tag of a build", failure: "TAG", deploys: deploys{{shell: "TAG=1"}, {}},
			file: `services: {web: {image: "app:${TAG:?}", build: ., environment: {RELEASE: "${TAG:?}"}}}`,
		},
		{name: "a tag and back", file: tagged, deploys: deploys{{shell: "TAG=1"}, {shell: "TAG=2"}, {shell: "TAG=1"}}, has: "app:1"},
		{name: "DEBUG=1", file: withDefault, deploys: deploys{laptop, {dotEnv: laptop.dotEnv, shell: "DEBUG=1"}}, has: "DEBUG=1"},
		{name: "after DEBUG=1", file: withDefault, deploys: deploys{{dotEnv: "TOKEN=live-1"}, {shell: "DEBUG=1"}, {}}, has: "DEBUG=no"},
		{name: "after DEBUG=1 over an env file", file: withDefault, deploys: deploys{laptop, {shell: "DEBUG=1"}, {}}, has: "DEBUG=sql"},
		{name: "a deleted setting", file: withDefault, deploys: deploys{laptop, {dotEnv: "TOKEN=live-1"}}, has: "DEBUG=no"},
		{name: "a deleted setting of an env_file", file: envFile, deploys: deploys{withAppEnv, {appEnv: "TOKEN=live-1"}}, has: "!DEBUG"},
		{name: "a deleted setting beside a password", file: inURL, deploys: deploys{{dotEnv: "WORD=live-1\nDB=other"}, {dotEnv: "WORD=live-1"}}, has: "@db/shop"},
		{name: "a rotation in .env", file: plain, deploys: deploys{laptop, {dotEnv: "TOKEN=live-2"}}, has: "live-2"},
		{name: "a rotation under direnv", file: plain, deploys: deploys{laptop, {dotEnv: "TOKEN=live-2\nURL=x/${TOKEN}", shell: "TOKEN=live-2"}}, has: "live-2"},
		{name: "a rotation in CI", file: plain, deploys: deploys{{shell: "TOKEN=live-1", dotEnv: "TOKEN=todo"}, {shell: "TOKEN=live-2", dotEnv: "TOKEN=todo"}}, has: "live-2"},
		{name: "a rotation with a piped file", file: plain, deploys: deploys{laptop, {dotEnv: "TOKEN=live-2", isPiped: true}}, has: "live-2"},
		{name: "a temporary env file", file: required, deploys: deploys{{prodEnv: "TOKEN=live-1"}, {prodEnv: "TOKEN=live-2"}}, has: "live-2"},
		{name: "a dropped line", file: plain, deploys: deploys{laptop, {file: webWith("init: true")}}, has: "!TOKEN"},
		{name: "a dropped env_file", file: envFile, deploys: deploys{withAppEnv, {file: webWith("init: true")}}, has: "!TOKEN"},
		{name: "moved into a secret", file: plain, deploys: deploys{laptop, {file: webWith("secrets: [token]") + secret}}, has: "!TOKEN"},
		{
			name: "moved from an env_file into a secret", file: envFile, has: "!TOKEN",
			deploys: deploys{withAppEnv, {appEnv: "DEBUG=sql", file: webWith("env_file: app.env, secrets: [token]") + secret}},
		},
		{name: "replaced by a path", file: envFile, deploys: deploys{withAppEnv, {appEnv: "TOKEN_FILE=/run/secrets/token"}}, has: "TOKEN_FILE"},
		{name: "the default was the value", file: withDefault, deploys: deploys{{dotEnv: "TOKEN=change-me"}, {dotEnv: "\n"}}, has: "change-me"},
		{name: "another default", file: withDefault, deploys: deploys{{}, {file: webWith(`environment: {TOKEN: "${TOKEN:-other}"}`)}}, has: "TOKEN=other"},
		{name: "after env unset", file: withDefault, deploys: deploys{laptop, {before: unsetToken}}, has: "change-me"},
		{name: "after env unset of a key", file: envFile, deploys: deploys{withAppEnv, {before: unsetToken, appEnv: "\n"}}, has: "!TOKEN"},
		{name: "after it was allowed", file: plain, deploys: deploys{laptop, {shell: "TOKEN="}, {shell: "TOKEN="}}, isRoutine: true},

		{name: "deleted settings that plans hide", file: envFile, deploys: deploys{{appEnv: settings}, {appEnv: "\n"}}, has: "!KEY"},
		{name: "a deleted number", file: withDefault, deploys: deploys{{dotEnv: "TOKEN=100"}, {dotEnv: "\n"}}, has: "change-me"},
		{
			name: "deleted settings with a credential's word", file: envFile, has: "!TOKEN",
			deploys: deploys{{appEnv: "ACCESS_TOKEN_EXPIRES_IN=15m\nPASSWORD_MIN_LEN=12\nOAUTH_TOKEN_URL=https://example.com/token"}, {appEnv: "\n"}},
		},
		{name: "a deleted plain key", file: envFile, deploys: deploys{{appEnv: "STRIPE_KEY=live"}, {appEnv: "\n"}}, atStake: "STRIPE_KEY"},
		{name: "a deleted plain password", file: envFile, deploys: deploys{{appEnv: "DB_PASS=shop"}, {appEnv: "\n"}}, atStake: "DB_PASS"},
		{name: "a renamed key", file: envFile, deploys: deploys{{appEnv: "DB_PASS=live-1"}, {appEnv: "DB_PASSWORD=live-1"}}, has: "DB_PASSWORD"},
		{name: "one of two equal keys", file: envFile, deploys: deploys{{appEnv: "A_PASS=x\nB_PASS=x"}, {appEnv: "A_PASS=x"}}, atStake: "B_PASS"},

		{name: "a committed placeholder after the shell", file: plain, deploys: deploys{realInCI, committed}, atStake: "TOKEN"},
		{name: "the shell after a committed placeholder", file: plain, deploys: deploys{committed, realInCI}, has: "live-1"},
		{name: "an untracked file after the shell", file: plain, deploys: deploys{fromShell, {dotEnv: "TOKEN=live-2"}}, atStake: "TOKEN"},
		{name: "a leftover beside a committed placeholder", file: plain, deploys: deploys{{dotEnv: "TOKEN=live-2"}, realInCI}, atStake: "TOKEN"},

		{name: "CI after an override", file: withMode, deploys: deploys{prodMode, maintMode, {}}, has: "MODE=prod"},
		{name: "CI twice after an override", file: withMode, deploys: deploys{maintMode, {}, {}}, has: "MODE=prod", isRoutine: true},
		{name: "CI after its own overrides", file: withMode, deploys: deploys{prodMode, {shell: "MODE=a"}, {shell: "MODE=b"}, {}}, has: "MODE=prod"},
		{name: "a deleted line after an override", file: withMode, deploys: deploys{maintMode, {dotEnv: "\n"}}, has: "MODE=dev"},
		{name: "CI after an overridden tag", file: tagged, deploys: deploys{{dotEnv: "TAG=dev", shell: "TAG=2"}, {}}, has: "app:2"},
		{
			name: "CI after an overridden placeholder", file: withDefault, has: "TOKEN=live-1",
			deploys: deploys{{dotEnv: "TOKEN=todo", shell: "TOKEN=live-1"}, {}},
		},

		{name: "blank in the shell", file: plain, deploys: deploys{laptop, {shell: "TOKEN=", dotEnv: laptop.dotEnv}}, atStake: "TOKEN"},
		{name: "blank in .env", file: plain, deploys: deploys{laptop, {dotEnv: "TOKEN="}}, atStake: "TOKEN"},
		{name: "a deleted credential", file: withDefault, deploys: deploys{laptop, {dotEnv: "DEBUG=sql"}}, isRoutine: true},
		{name: "a deleted password of a URL", file: inURL, deploys: deploys{{dotEnv: "WORD=live-1"}, {dotEnv: "\n"}}, isRoutine: true},
		{name: "the shell's credential meets a default", file: withDefault, deploys: deploys{fromShell, {}}, isRoutine: true},
		{name: "a default without a record", file: withDefault, deploys: deploys{laptop, {before: forgetFiles}}, has: "TOKEN=live-1"},
		{name: "a default in a URL without a record", file: inURL, deploys: deploys{{dotEnv: "WORD=live-1"}, {before: forgetFiles}}, has: "shop:live-1@"},
		{name: "a misspelt variable", file: plain, deploys: deploys{laptop, {dotEnv: laptop.dotEnv, file: webWith(`environment: {TOKEN: "${TOKN:-x}"}`)}}, has: "TOKEN=live-1"},
		{name: "an emptied env_file", file: envFile, deploys: deploys{withAppEnv, {appEnv: "\n"}}, atStake: "TOKEN"},
		{name: "an emptied env_file of Docker's reader", file: envFile, reader: readerDocker, deploys: deploys{withAppEnv, {appEnv: "\n"}}, atStake: "TOKEN"},
		{name: "a leftover beside .env", file: plain, deploys: deploys{laptop, {shell: "TOKEN=dev", dotEnv: laptop.dotEnv}}, atStake: "TOKEN"},
		{name: "a change in a shell that has had the value", file: plain, deploys: deploys{laptop, fromShell, {shell: "TOKEN=dev"}}, has: "TOKEN=dev"},
		{
			name: "a leftover for a secret", file: webWith("secrets: [word]") + "\nsecrets: {word: {environment: WORD}}", atStake: "WORD",
			deploys: deploys{{dotEnv: "WORD=live-1"}, {shell: "WORD=dev"}},
		},
		{
			name: "direnv copies the development file", file: plain, atStake: "TOKEN",
			deploys: deploys{{prodEnv: "TOKEN=live-1"}, {prodEnv: "TOKEN=live-1", dotEnv: "TOKEN=dev", shell: "TOKEN=dev"}},
		},

		{name: "a copy of the default", file: withDefault, deploys: deploys{laptop, {who: "bob", dotEnv: "TOKEN=change-me\nDEBUG=sql"}}, isRoutine: true},
		{name: "a flag without a value", file: withDefault, deploys: deploys{laptop, {who: "bob", allow: "TOKEN"}}, isRoutine: true},
		{name: "a rotation and back", file: plain, deploys: deploys{laptop, {dotEnv: "TOKEN=live-2"}, laptop}, has: "live-1"},
		{name: "a rotation in an env_file", file: envFile, deploys: deploys{withAppEnv, {appEnv: "TOKEN=live-2"}}, has: "live-2"},
		{name: "a rotation for Docker's reader", file: envFile, reader: readerDocker, deploys: deploys{withAppEnv, {appEnv: "TOKEN=live-2"}}, has: "live-2"},
		{name: "a colleague's .env", file: plain, deploys: deploys{laptop, {who: "bob", dotEnv: "TOKEN=test-1"}}, atStake: "TOKEN", has: "test-1"},
		{name: "a colleague's env_file", file: envFile, deploys: deploys{withAppEnv, {who: "bob", appEnv: "TOKEN=test-1"}}, atStake: "TOKEN"},
		{
			name: "a colleague's env_file for Docker's reader", file: envFile, reader: readerDocker, atStake: "TOKEN",
			deploys: deploys{withAppEnv, {who: "bob", appEnv: "TOKEN=test-1"}},
		},
		{name: "a colleague's copy", file: plain, deploys: deploys{laptop, {who: "bob", dotEnv: "TOKEN=live-1"}, {who: "bob", dotEnv: "TOKEN=live-2"}}, has: "live-2"},
		{name: "a colleague's setting", file: withMode, deploys: deploys{prodMode, {who: "bob", dotEnv: "MODE=test"}}, has: "MODE=test"},
		{name: "another env file of the folder", file: plain, deploys: deploys{laptop, {prodEnv: "TOKEN=test-1"}}, atStake: "TOKEN"},
		{name: "a literal becomes a variable", file: plain, deploys: deploys{{file: webWith("environment: {TOKEN: hunter2-x}")}, laptop}, has: "live-1"},
		{name: "a literal moves into an env_file", file: envFile, deploys: deploys{{file: webWith("environment: {TOKEN: hunter2-x}")}, withAppEnv}, has: "live-1"},
		{name: "a first value for a default", file: withDefault, deploys: deploys{{}, {who: "bob", dotEnv: "TOKEN=live-1"}}, has: "live-1"},
		{name: "a first value for null", file: envFile, deploys: deploys{{appEnv: "MAIL_PASSWORD=null"}, {who: "bob", appEnv: "MAIL_PASSWORD=live-1"}}, has: "live-1"},
		{name: "an upgraded stack", file: plain, deploys: deploys{laptop, {before: forgetSources, dotEnv: laptop.dotEnv}, {dotEnv: "TOKEN=live-2"}}, has: "live-2"},

		{name: "CI rotates", file: withDefault, deploys: withCI(), has: "TOKEN=live-2"},
		{name: "CI rotates on another runner", file: withDefault, deploys: withCI(valueDeploy{who: "other", shell: "CI=1", dotEnv: "TOKEN=live-3"}), has: "live-3"},
		{name: "CI has never had the key", file: plain, deploys: deploys{laptop, rotation}, atStake: "TOKEN"},
		{name: "an outdated .env", file: withDefault, deploys: withCI(laptop, laptop), has: "TOKEN=live-2 & DEBUG=http", says: ".env is outdated, so the deployed value of DEBUG, TOKEN"},
		{name: "an edit in an outdated .env", file: withDefault, deploys: withCI(valueDeploy{dotEnv: "TOKEN=live-1\nDEBUG=all"}), has: "TOKEN=live-2 & DEBUG=all"},
		{name: "a rotation in an outdated .env", file: withDefault, deploys: withCI(valueDeploy{dotEnv: "TOKEN=live-3"}), has: "live-3"},
		{name: "an outdated .env is allowed", file: withDefault, deploys: withCI(valueDeploy{dotEnv: laptop.dotEnv, allow: "TOKEN"}), has: "live-1 & DEBUG=sql"},
		{name: "an outdated .env under direnv", file: withDefault, deploys: withCI(valueDeploy{dotEnv: "TOKEN=live-1", shell: "TOKEN=live-1"}), has: "live-2"},
		{name: "a copy that was never deployed", file: withDefault, deploys: withCI(inCI("TOKEN=live-3"), valueDeploy{dotEnv: "TOKEN=live-2"}), atStake: "TOKEN"},
		{name: "DEBUG=1 beside an outdated .env", file: withDefault, deploys: withCI(valueDeploy{dotEnv: laptop.dotEnv, shell: "DEBUG=1"}, laptop), has: "live-2 & DEBUG=sql"},
		{name: "an outdated CI", file: withDefault, deploys: withCI(valueDeploy{dotEnv: "TOKEN=live-3"}, rotation), has: "live-3", says: "the shell is outdated"},
		{
			name: "an outdated env_file and a new service", file: envFile, has: "!live-1 & live-2", says: "app.env is outdated",
			deploys: deploys{
				withAppEnv, {who: "bob", appEnv: "TOKEN=live-1"}, {who: "bob", appEnv: "TOKEN=live-2"},
				{appEnv: withAppEnv.appEnv, file: "services: {api: {image: a, env_file: app.env}}"},
			},
		},
		{name: "a rotation by hand", file: plain, deploys: deploys{laptop, {before: rotateByHand, dotEnv: laptop.dotEnv}}, has: "live-9", says: "outdated"},
		{name: "a rotation by hand of a key", file: envFile, deploys: deploys{withAppEnv, {before: rotateByHand, appEnv: withAppEnv.appEnv}}, has: "live-9"},
		{name: "an empty setting in CI", file: withMode, deploys: deploys{prodMode, inCI("MODE=")}, atStake: "MODE"},
		{name: "an empty setting on a laptop", file: withMode, deploys: deploys{prodMode, {shell: "MODE="}}, has: "MODE=dev"},

		{name: "a fresh clone", file: envFile, deploys: deploys{{appEnv: "TOKEN=public-1", inGit: true}, withAppEnv, {who: "bob", appEnv: "TOKEN=public-1", inGit: true}}, atStake: "TOKEN"},
		{name: "git stash", file: plain, deploys: deploys{committed, laptop, {dotEnv: committed.dotEnv}}, atStake: "TOKEN"},
		{
			name: "git stash of an edit that Git was told to overlook", file: plain, atStake: "TOKEN",
			deploys: deploys{committed, {before: overlookDotEnv, dotEnv: laptop.dotEnv}, {dotEnv: committed.dotEnv}},
		},
		{name: "a retired default", file: envFile, deploys: deploys{{appEnv: "TOKEN=public-1", inGit: true}, {appEnv: "\n", inGit: true}}, has: "!TOKEN"},
		{
			name: "a value that is committed after its deploy", file: plain, has: "live-2",
			deploys: deploys{laptop, {dotEnv: laptop.dotEnv, inGit: true}, {who: "bob", dotEnv: "TOKEN=live-2", inGit: true}},
		},

		{name: "a .env for development beside a stored value", file: plain, deploys: deploys{laptop, {stored: "TOKEN=live-2", dotEnv: "TOKEN=test-1"}}, has: "live-2"},
		{name: "a dummy of CI beside a stored value", file: plain, deploys: deploys{{stored: "TOKEN=live-1"}, inCI("TOKEN=dummy-1"), inCI("TOKEN=dummy-2")}, has: "live-1"},
		{name: "CI is behind a stored value", file: plain, deploys: deploys{inCI("TOKEN=live-1"), {stored: "TOKEN=live-2"}, inCI("TOKEN=live-1")}, has: "live-2"},
		{name: "CI rotates a stored value", file: plain, deploys: deploys{inCI("TOKEN=live-1"), {stored: "TOKEN=live-2"}, inCI("TOKEN=live-3")}, has: "live-3", says: "replaces"},
		{name: "CI's first value beside a stored one", file: plain, deploys: deploys{{stored: "TOKEN=live-1"}, inCI("TOKEN=live-2")}, has: "live-1", says: "--allow TOKEN once"},
		{name: "that value is allowed", file: plain, deploys: deploys{{stored: "TOKEN=live-1"}, {shell: "CI=1 TOKEN=live-2", allow: "TOKEN"}}, has: "live-2"},
		{name: "a flag that stays in a pipeline", file: plain, deploys: deploys{inCI("TOKEN=live-1"), {stored: "TOKEN=live-2", shell: "CI=1 TOKEN=live-1", allow: "TOKEN"}}, has: "live-2"},
		{name: "a locked env file", file: plain, deploys: deploys{{dotEnv: "\x00GITCRYPT\x00\x93"}}, failure: "git-crypt unlock"},
		{name: "CI blanks a stored value", file: plain, deploys: deploys{inCI("TOKEN=live-1"), {stored: "TOKEN=live-2"}, inCI("TOKEN=")}, has: "live-2"},

		{name: "the shell contradicts a stored tag", file: tagged, deploys: deploys{{stored: "TAG=1", shell: "TAG=2"}}, atStake: "TAG"},
		{name: "the shell repeats a stored tag", file: tagged, deploys: deploys{{stored: "TAG=1", shell: "TAG=1"}}, has: "app:1"},
		{name: "a copy of .env has another tag", file: tagged, deploys: deploys{{stored: "TAG=1", shell: "TAG=dev", dotEnv: "TAG=dev"}}, has: "app:1"},
		{name: "a copy of an unread .env", file: tagged, deploys: deploys{{stored: "TAG=1", shell: "TAG=dev", dotEnv: "TAG=dev", prodEnv: "\n"}}, has: "app:1"},
		{name: "the shell contradicts a stored setting", file: tagged, deploys: deploys{{stored: "LEVEL=info", shell: "TAG=1 LEVEL=debug"}}, has: "LEVEL=info"},
	} {
		t.Run(test.name, func(t *testing.T) {
			tm, last := newTeam(t), len(test.deploys)-1
			var before string
			for _, step := range test.deploys[:last] {
				var err error
				if before, _, _, err = tm.deployValues(step, test.file, test.reader); err != nil {
					t.Fatal(err)
				}
			}

			specs, said, risks, err := tm.deployValues(test.deploys[last], test.file, test.reader)
			if (err != nil) != (test.failure != "") || err != nil && !strings.Contains(err.Error(), test.failure) {
				t.Fatalf("got the error %v, want %q", err, test.failure)
			}

			var names []string
			for _, risk := range risks {
				names = append(names, risk.Name)
			}
			if strings.Join(names, " ") != test.atStake {
				t.Errorf("got the risks %q, want %q", risks, test.atStake)
			}
			contains(t, asJSON(risks), "!live-1")
			contains(t, specs, strings.Split(test.has, " & ")...)
			contains(t, said, test.says, "!live-")
			if test.isRoutine && (specs != before || said != "") {
				t.Errorf("said %q\ngot  %s\nwant %s", said, specs, before)
			}
		})
	}
}

func TestWhenAnIgnoredValueIsNews(t *testing.T) {
	laptop := valueDeploy{dotEnv: "TOKEN=old-1", appEnv: "KEY=old-1"}
	fromShell := valueDeploy{shell: "TOKEN=new-1"}
	for _, test := range []struct {
		name, stored string
		deploys      []valueDeploy
		isNews       bool
	}{
		{"the first time", "TOKEN", nil, true},
		{"again", "TOKEN", []valueDeploy{laptop}, false},
		{"after CI", "TOKEN", []valueDeploy{{}, fromShell, laptop}, false},
		{"a rotation", "TOKEN", []valueDeploy{{dotEnv: "TOKEN=new-1"}}, true},
		{"the shell, again", "TOKEN", []valueDeploy{fromShell, fromShell}, true},
		{"direnv", "TOKEN", []valueDeploy{{dotEnv: "TOKEN=old-1", shell: "TOKEN=old-1"}}, false},
		{"an env_file after CI", "KEY", []valueDeploy{{}, laptop}, false},
		{"a rotation in an env_file", "KEY", []valueDeploy{{appEnv: "KEY=new-1"}}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			tm := newTeam(t)
			for _, step := range append([]valueDeploy{laptop}, test.deploys...) {
				step.stored = test.stored + "=live-1"
				if _, _, _, err := tm.deployValues(step, webWith(`env_file: app.env, environment: [TOKEN]`), ""); err != nil {
					t.Fatal(err)
				}
			}

			source := tm.record.Source
			if !slices.Equal(source.Overridden, []string{test.stored}) || (len(source.Reported) == 0) != test.isNews {
				t.Errorf("overridden are %v, and reported %v", source.Overridden, source.Reported)
			}
		})
	}
}

func TestWhichRisksStopTheBuilds(t *testing.T) {
	for _, test := range []struct {
		name      string
		options   Options
		isRefused bool
	}{
		{"a deploy", Options{Build: BuildAll}, true},
		{"a plan", Options{Build: BuildForPlan}, false},
		{"a preview", Options{Build: BuildAll, Preview: &preview.Preview{}}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.options.RefuseRisks = func([]project.PlanNotice, bool) error { return errors.New("refused") }
			d := &Deployment{Options: test.options, stack: &Stack{}}

			if err := d.refuseBeforeBuilds(&Source{}); (err != nil) != test.isRefused {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestWhichFilesAreOneSource(t *testing.T) {
	folder, temporary := t.TempDir(), t.TempDir()
	finder := offerFinder{folder: withoutLinks(folder)}
	outside := inRealFolder(must(exec.LookPath("git"))) // No test may write outside the temporary folders.
	for _, dir := range []string{folder, temporary} {
		if err := os.WriteFile(filepath.Join(dir, "a.env"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for path, want := range map[string]string{
		filepath.Join(folder, "a.env"):    "./a.env",
		filepath.Join(temporary, "a.env"): project.Unrepeatable,
		os.DevNull:                        project.Unrepeatable,
		outside:                           outside,
	} {
		if got := finder.nameOf(path); got != want {
			t.Errorf("%s is called %q, want %q", path, got, want)
		}
	}
}
