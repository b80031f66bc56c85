package stack

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/preview"
	"skein/manager/api/project"
)

// checkout is the place that somebody deploys a file from.
type checkout struct {
	shell, dotEnv, profiles string
	webUI, preview          bool
	older                   bool // the record is stored without origins, as by an early release
}

// deployFrom returns the specs, secrets and configs that a checkout would send.
func (tm *team) deployFrom(from checkout, file string) string {
	tm.Helper()
	files := []string{"a.yml", file}
	if from.dotEnv != "" {
		files = append(files, ".env", from.dotEnv)
	}
	inDir(tm.T, files...)
	source := must(Open(Input{Files: []string{"a.yml"}, Env: strings.Fields(from.shell), Profiles: strings.Fields(from.profiles), Reader: readerCompose}))
	if err := source.recallProfiles(tm.record); err != nil {
		tm.Fatal(err)
	}
	if from.webUI {
		var err error
		deployed := &deployedApp{record: &tm.record, services: tm.cluster.deployed("app")}
		if source, _, err = textOf(file, source.in.Env...).open(tm.Context(), "app", deployed); err != nil {
			tm.Fatal(err)
		}
	}
	if from.preview {
		source.preview = &previewer{Preview: preview.Preview{Stack: "app", Of: "shop", Name: "pr", Domain: "pv.test"}}
	}
	options := Options{Name: "app", Build: BuildNone, Record: func() (*project.Record, error) { return &tm.record, nil }}
	d := &Deployment{cluster: tm.cluster, Options: options, cli: &terminal{}}
	if err := d.prepare(tm.Context(), source); err != nil {
		tm.Fatal(err)
	}
	tm.cluster.services = nil
	for _, spec := range sorted(d.stack.Services) {
		if spec.Labels[project.LabelHook] != "" { // as managers do
			spec.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}
		}
		tm.cluster.services = append(tm.cluster.services, swarm.Service{Spec: *spec})
	}
	tm.record.Source = d.stack.source
	if from.older {
		tm.record.Source.Origins = nil
	}
	return asJSON([]any{tm.cluster.services, d.stack.Secrets, d.stack.Configs})
}

const seedHook = "seed: {image: a, environment: [X], x-skein: {hook: before}}"

func TestWhichValuesAreKept(t *testing.T) {
	shell := checkout{shell: "X=value"}
	for name, row := range map[string]struct {
		services string
		first    checkout
		origin   project.ValueOrigin
	}{
		"hook":                  {seedHook, shell, project.ValueForOneDeploy},
		"job":                   {`seed: {image: a, command: "run ${X}", deploy: {mode: replicated-job}}`, shell, project.ValueForOneDeploy},
		"awaited job":           {"seed: {image: a, environment: [X]}, web: {image: a, depends_on: {seed: {condition: service_completed_successfully}}}", shell, project.ValueForOneDeploy},
		"hook, disabled tool":   {seedHook + ", tool: {image: a, environment: [X], profiles: [tools]}", shell, project.ValueForOneDeploy},
		"passed on by .env":     {seedHook, checkout{shell: "X=value", dotEnv: "X=${X}"}, project.ValueForOneDeploy},
		"shell overrides .env":  {seedHook, checkout{shell: "X=value", dotEnv: "X=0"}, project.ValueForOneDeploy},
		"hook and service":      {seedHook + ", web: {image: a, environment: [X]}", shell, project.ValueFromShell},
		"cron job":              {`mail: {image: a, environment: [X], x-skein: {cron: {schedule: "@daily"}}}`, shell, project.ValueFromShell},
		"from .env":             {seedHook, checkout{dotEnv: "X=value"}, project.ValueFromFile},
		".env is exported":      {seedHook, checkout{shell: "X=value", dotEnv: "X=value"}, project.ValueFromFile},
		"typed into the web UI": {seedHook, checkout{shell: "X=value", webUI: true}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, later := range []checkout{{}, {webUI: true}} {
				tm, file := newTeam(t), "services: {"+row.services+"}"
				contains(t, tm.deployFrom(row.first, file), "value")
				wantKept := row.origin != project.ValueForOneDeploy
				for i := range 2 {
					if got := tm.record.Source.Origins["X"]; got != row.origin && (wantKept || i == 0) {
						t.Errorf("deploy %d has the origin %q", i, got)
					}
					if got := tm.deployFrom(later, file); strings.Contains(got, "value") != wantKept {
						t.Errorf("%+v: got %s", later, got)
					}
				}
			}
		})
	}
}

func TestAHookKeepsNothingOfADeployThatWasRolledBack(t *testing.T) {
	tm, file := newTeam(t), "services: {"+seedHook+"}"
	tm.deployFrom(checkout{}, "services: {seed: {image: a, x-skein: {hook: before}}}")
	earlier := tm.record.Source
	tm.deployFrom(checkout{shell: "X=value"}, file)
	tm.record.Source = earlier
	contains(t, tm.deployFrom(checkout{}, file), "!value")
}

const profilesFile = "services: {web: {image: a}, worker: {image: a, profiles: [jobs]}, tool: {image: a, profiles: [debug]}}"

func TestWhichProfilesAreKept(t *testing.T) {
	const jobs = "COMPOSE_PROFILES=jobs"
	for name, row := range map[string]struct {
		deploys []checkout
		want    string
	}{
		"no .env":                {[]checkout{{dotEnv: jobs}, {}, {}}, "app_worker"},
		"older record":           {[]checkout{{dotEnv: jobs, older: true}, {}}, "app_worker"},
		"web UI":                 {[]checkout{{dotEnv: jobs}, {webUI: true}, {webUI: true, shell: jobs}, {}}, "app_worker"},
		"flag beside .env":       {[]checkout{{dotEnv: jobs, profiles: "jobs"}, {shell: jobs}, {}}, "app_worker"},
		"shell, then the web UI": {[]checkout{{shell: jobs}, {webUI: true, shell: jobs}, {}}, "!app_worker"},
		"shell":                  {[]checkout{{shell: jobs}, {}}, "!app_worker"},
		".env drops it":          {[]checkout{{dotEnv: jobs}, {dotEnv: "A=a"}}, "!app_worker"},
		"blanked":                {[]checkout{{dotEnv: jobs}, {shell: "COMPOSE_PROFILES="}, {}}, "!app_worker"},
	} {
		t.Run(name, func(t *testing.T) {
			tm, got := newTeam(t), ""
			for _, from := range row.deploys {
				got = tm.deployFrom(from, profilesFile)
			}
			contains(t, got, row.want, "!app_tool")
		})
	}
}

func TestAnOlderRecordShowsItsProfilesInAnEnvironment(t *testing.T) {
	tm, file := newTeam(t), strings.Replace(profilesFile, "image: a", "image: a, env_file: .env", 1)
	want := tm.deployFrom(checkout{dotEnv: "COMPOSE_PROFILES=jobs", older: true}, file)
	tm.record.Source.Values = nil
	contains(t, tm.deployFrom(checkout{}, file), want)
}

func TestAPreviewRecordsOnlyWhatItsServicesUse(t *testing.T) {
	const file = `services:
  web:
    image: a
    environment: [OWN]
    routes: ["${HOST}:80"]
    x-skein: {autoscale: {max: 2, metric: {url: "https://shop.test/?token=${TOKEN}"}}}
  mail: {image: a, environment: [KEY], secrets: [smtp], x-skein: {cron: {schedule: "${WHEN}"}}}
secrets: {smtp: {environment: SMTP}}`
	tm := newTeam(t)
	want := tm.deployFrom(checkout{preview: true, dotEnv: "OWN=own\nHOST=shop.test\nWHEN=@daily\nTOKEN=live1\nKEY=live2\nSMTP=live3"}, file)
	contains(t, want, "!smtp")
	for range 2 {
		if got := slices.Sorted(maps.Keys(tm.record.Source.Values)); !slices.Equal(got, []string{"HOST", "OWN", "WHEN"}) {
			t.Errorf("the record has %v", got)
		}
		tm.record.Source.Values["KEY"] = "live2" // as an older client has recorded it
		contains(t, tm.deployFrom(checkout{preview: true}, file), want)
	}
}

func TestADeployGivesAVariableToItsNamedServices(t *testing.T) {
	tm := newTeam(t)
	tm.record.Variables = []project.Variable{{Name: "X", Value: "value", Origin: project.OriginSet, Services: []string{"worker"}}}
	tm.deployFrom(checkout{}, "services: {web: {image: a}, worker: {image: a}}")
	contains(t, asJSON(tm.cluster.services[0]), "!X=")
	contains(t, asJSON(tm.cluster.services[1]), "X=value")
}
