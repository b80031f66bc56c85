package specfields

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/jsondiff"
	"skein/manager/api/redact"
)

func withContainer(fields string) string {
	return `{"TaskTemplate":{"ContainerSpec":{` + fields + `}}}`
}

func specOf(text string) *swarm.ServiceSpec { return decode[*swarm.ServiceSpec]([]byte(text)) }

func TestChangesHaveAlignedPaths(t *testing.T) {
	const secret = "hunter2-new"
	labels := func(pairs string) string { return `{"Labels":{` + strings.ReplaceAll(pairs, "@", "skein.") + `}}` }
	share := func(target, option string) string {
		return withContainer(`"Mounts":[{"Source":"` + target + `","Target":"/` + target + `","VolumeOptions":{"DriverConfig":{"Options":{"o":"` + option + `"}}}}]`)
	}

	for _, test := range []struct {
		name, before, after string
		isHistory           bool
		want                string // among the changes, if it begins with "…"
	}{
		{name: "the first is removed", before: withContainer(`"Groups":["a","b"]`), after: withContainer(`"Groups":["b"]`), want: "Groups[1] a → "},
		{name: "one is put first", before: withContainer(`"Groups":["b"]`), after: withContainer(`"Groups":["a","b"]`), want: "Groups[0]  → a"},
		{name: "another order", before: withContainer(`"Groups":["a","b"]`), after: withContainer(`"Groups":["b","a"]`), want: "Groups  → (another order)"},
		{
			name:   "another order beside an edit of the list",
			before: withContainer(`"Groups":["a","b"]`), after: withContainer(`"Groups":["b","a","c"]`),
			want: "…Groups  → (another order)",
		},
		{
			name:   "another order of a sorted list beside an edit of another field",
			before: `{"EndpointSpec":{"Ports":[{"TargetPort":80},{"TargetPort":81}]}}`,
			after:  `{"Labels":{"a":"b"},"EndpointSpec":{"Ports":[{"TargetPort":81},{"TargetPort":80}]}}`,
			want:   "…EndpointSpec.Ports  → (another order)",
		},
		{name: "a command", before: withContainer(`"Args":["a","b"]`), after: withContainer(`"Args":["b"]`), want: "Args[0] a → b; Args[1] b → "},
		{name: "a variable", before: withContainer(`"Env":["A=1"]`), after: withContainer(`"Env":["B=","A=1"]`), want: `Env.B  → ""`},
		{name: "a variable in a history", before: withContainer(`"Env":["A=1"]`), after: withContainer(`"Env":["B=","A=1"]`), isHistory: true, want: "Env[0]  → B="},
		{name: "a variable loses its value", before: withContainer(`"Env":["A="]`), after: withContainer(`"Env":["A"]`), want: "Env[0] A= → A"},
		{name: "a repeated variable", before: withContainer(`"Env":["A=1","A=2"]`), after: withContainer(`"Env":["A=3","A=2"]`), want: "Env[0] A=1 → A=3"},
		{name: "one address of two", before: withContainer(`"Hosts":["::1 db","::2 db"]`), after: withContainer(`"Hosts":["::1 db"]`), want: "Hosts[1] ::2 db → "},
		{name: "a listed route", before: labels(`"@routes":"a.test,b.test"`), after: labels(`"@routes.7":"b.test"`), want: "Labels.skein.routes.8.host a.test → "},
		{name: "another spelling", before: labels(`"@routes":"a.test"`), after: labels(`"@routes.0":"a.test"`), want: "Labels  → (written differently)"},
		{
			name:   "a scaling window",
			before: labels(`"@autoscale.schedule.0.cron":"a","@autoscale.schedule.1.cron":"b"`), after: labels(`"@autoscale.schedule.0.cron":"b"`),
			want: "Labels.skein.autoscale.schedule.1.cron a → ",
		},

		{name: "a removed credential", before: withContainer(`"Env":["TOKEN=abc","A=1"]`), after: withContainer(`"Env":["A=1"]`), isHistory: true, want: "Env[1] TOKEN=(hidden) → "},
		{
			name:   "a moved variable gets a confidential value",
			before: withContainer(`"Env":["A=1","B=plain"]`), after: withContainer(`"Env":["B=` + secret + `"]`), isHistory: true,
			want: "Env[0] B=(hidden) → B=(hidden, changed); Env[1] A=1 → ",
		},
		{name: "a confidential value comes with another key", before: share("a", "plain"), after: share("b", secret), want: "…Mounts[1].VolumeOptions.DriverConfig.Options.o (hidden) → "},
	} {
		t.Run(test.name, func(t *testing.T) {
			style := jsondiff.Readable
			if test.isHistory {
				style = jsondiff.Literal
			}

			changes := DiffToShow(AsWritten(specOf(test.before), style), AsWritten(specOf(test.after), style), &redact.Values{Confidential: []string{secret}})

			var lines []string
			for _, c := range changes {
				lines = append(lines, fmt.Sprintf("%s %s → %s", strings.TrimPrefix(c.Path, "TaskTemplate.ContainerSpec."), c.Old, c.New))
			}
			got := strings.Join(lines, "; ")
			if part, isPart := strings.CutPrefix(test.want, "…"); got != test.want && !(isPart && strings.Contains(got, part)) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestWhichChangesReplaceTasks(t *testing.T) {
	for _, test := range []struct {
		name, before, after string
		want                bool
	}{
		{"a default is spelled out", `{}`, withContainer(`"Init":false,"StopGracePeriod":10000000000`), false},
		{"a constraint", `{}`, `{"TaskTemplate":{"Placement":{"Constraints":["a==b"]}}}`, false},
		{"a label of the service", `{}`, `{"Labels":{"a":"b"}}`, false},
		{"an empty label of containers", `{}`, withContainer(`"Labels":{"a":""}`), true},
		{"an empty log driver", `{}`, `{"TaskTemplate":{"LogDriver":{}}}`, true},
		{"the order of a repeated variable", withContainer(`"Env":["A=1","A=2"]`), withContainer(`"Env":["A=2","A=1"]`), true},
		{"an entry is doubled", withContainer(`"Groups":["a"]`), withContainer(`"Groups":["a","a"]`), true},
	} {
		t.Run(test.name, func(t *testing.T) {
			before, after := specOf(test.before), specOf(test.after)

			got := Diff(Of(before), Of(after)).ReplacesTasks()

			if byFingerprint := Fingerprint(before) != Fingerprint(after); got != test.want || byFingerprint != test.want {
				t.Errorf("got %v, and %v by fingerprints; want %v", got, byFingerprint, test.want)
			}
		})
	}
}
