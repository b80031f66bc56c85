package stack

import (
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestWhichProfilesAreRemembered(t *testing.T) {
	const ofJobs = "COMPOSE_PROFILES=jobs"
	jobs, debug := checkout{profiles: "jobs"}, checkout{profiles: "debug"}

	tests := []struct {
		name    string
		deploys []checkout
		want    string
	}{
		{"the flag", []checkout{jobs, {}, {}}, "app_worker !app_tool"},
		{"beside a .env", []checkout{jobs, {dotEnv: "A=a"}}, "app_worker"},
		{"another flag replaces it", []checkout{jobs, debug, {}}, "!app_worker app_tool"},
		{"an empty variable ends it", []checkout{jobs, {shell: "COMPOSE_PROFILES="}, {}}, "!app_worker"},
		{"so does any other", []checkout{debug, {shell: ofJobs}}, "app_worker !app_tool"},
		{"that is for one deploy", []checkout{debug, {shell: ofJobs}, {}}, "!app_worker !app_tool"},
		{"an env file adds its own", []checkout{debug, {dotEnv: ofJobs}, {}}, "app_worker app_tool"},
		{"those are not remembered", []checkout{debug, {dotEnv: ofJobs}, {dotEnv: "A=a"}}, "!app_worker app_tool"},
		{"direnv chooses nothing", []checkout{debug, {dotEnv: ofJobs, shell: ofJobs}}, "app_worker app_tool"},
		{"the web UI repeats it", []checkout{jobs, {webUI: true, shell: ofJobs}, {}}, "app_worker"},
		{"the web UI drops one", []checkout{{profiles: "jobs debug"}, {webUI: true, shell: ofJobs}, {}}, "app_worker !app_tool"},
		{"a record without marks", []checkout{{profiles: "jobs", older: true}, {}}, "!app_worker"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			tm, got := newTeam(t), ""
			for _, from := range test.deploys {
				got = tm.deployFrom(from, profilesFile)
			}
			contains(t, got, strings.Fields(test.want)...)
		})
	}
}

func TestWhatARememberedProfileLeavesOut(t *testing.T) {
	const hook = "x-skein: {hook: before}"
	const waits = "depends_on: {seed: {condition: service_completed_successfully, required: false}}"

	tests := []struct {
		name, seed, web string
		later           checkout
		stays           bool
	}{
		{name: "a service", seed: "restart: on-failure", stays: true},
		{name: "a cron job", seed: `restart: "no", x-skein: {cron: {schedule: "@daily"}}`, stays: true},
		{name: "a hook", seed: hook},
		{name: "a job", seed: "deploy: {mode: replicated-job}"},
		{name: "a script", seed: `restart: "no"`},
		{name: "one that is awaited", seed: "init: true", web: waits},
		{name: "one that is required", seed: hook, web: "depends_on: [seed]", stays: true},
		{name: "the flag again", seed: hook, later: checkout{profiles: "demo"}, stays: true},
		{name: "an env file names it too", seed: hook, later: checkout{dotEnv: "COMPOSE_PROFILES=demo"}, stays: true},
		{name: "the web UI lists it", seed: hook, later: checkout{webUI: true, shell: "COMPOSE_PROFILES=demo"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			tm := newTeam(t)
			file := "services: {seed: {image: a, profiles: [demo], " + test.seed + "}, web: {image: a, profiles: [demo], " + test.web + "}}"
			contains(t, tm.deployFrom(checkout{profiles: "demo"}, file), "app_seed")

			got := tm.deployFrom(test.later, file)
			if strings.Contains(got, "app_seed") != test.stays || !strings.Contains(got, "app_web") {
				t.Errorf("want web, and seed: %v, got %s", test.stays, got)
			}
		})
	}
}

func TestADeployNamesTheProfilesThatItRepeats(t *testing.T) {
	inDir(t, "a.yml", profilesFile)
	marked := map[string]project.ValueOrigin{profileKey("jobs"): project.ValueFromFlag}

	tests := []struct {
		name   string
		record project.Record
		want   string
	}{
		{"marked", project.Record{Source: &project.Source{Profiles: []string{"jobs", "debug"}, Origins: marked}}, "As in the last deploy: --profile jobs (without"},
		{"of 0.16.0", project.Record{Source: &project.Source{Profiles: []string{"jobs"}, Origins: map[string]project.ValueOrigin{}}}, "!--profile"},
		{"removed with its volumes", project.Record{Source: &project.Source{Profiles: []string{"jobs"}, Origins: marked}, Purged: true}, "!--profile"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			source := must(Open(Input{Files: []string{"a.yml"}}))
			options := Options{Name: "app", ResolveImage: "never", Record: func() (*project.Record, error) { return &test.record, nil }}
			if err := source.Recall(&options); err != nil {
				t.Fatal(err)
			}

			var said strings.Builder
			source.nameRepeatedFiles(&said)
			contains(t, said.String(), test.want)
		})
	}
}
