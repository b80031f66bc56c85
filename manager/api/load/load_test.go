package load

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

func specOf(group, words string) *swarm.ServiceSpec {
	labels := map[string]string{}
	for word := range strings.FieldsSeq(words) {
		k, v, _ := strings.Cut(word, "=")
		labels[group+"."+k] = v
	}
	return &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: labels}}
}

func FuzzAutoscale(f *testing.F) {
	const daily = "max=5 schedule.0.cron=@daily "
	for _, c := range [][2]string{
		{"max=5 cpu=60% memory=1G", "<nil>"}, {"min=3 max=3", "<nil>"}, {daily + "min=0 schedule.0.for=1h schedule.0.min=2", "<nil>"},
		{"cpu=1", "max: it is missing"}, {"max=5", "nothing to scale by"}, {"min=6 max=5 cpu=1", "above max"}, {"max=10001", "1 to 10000"},
		{"max=5 cpus=1", "skein.autoscale.cpus: unknown"}, {"max=5 cpu=NaN%", "a share such as"}, {"max=5 cpu=1 cooldown=30", "a duration"},
		{"max=5 memory=70%", "no memory reservation"}, {"max=5 latency=1s", "--route"}, {"min=0 max=5 cpu=1", "nothing would start"},
		{"max=5 metric.url=file:///x", "http://"}, {"max=5 metric.url=http://a:b@q.example", "login"}, {"max=5 metric.url=http://q.example", "target: it is missing"},
		{daily, "how long"}, {daily + "schedule.0.for=1h schedule.0.min=6", "1 to 5"}, {daily + "schedule.0.for=1h timezone=Mars", "Mars"},
	} {
		f.Add(c[0])
		spec := specOf(LabelAutoscale, c[0])
		_, err := ParseAutoscale(spec.Labels)
		if got := fmt.Sprint(cmp.Or(err, CheckSpec(spec))); !strings.Contains(got, c[1]) {
			f.Errorf("%s: %s, want %s", c[0], got, c[1])
		}
	}
	f.Fuzz(func(t *testing.T, words string) {
		spec := specOf(LabelAutoscale, words)
		if a, err := ParseAutoscale(spec.Labels); err == nil {
			least, most := Bounds(spec)
			if from, to, _ := a.BoundsAt(time.Unix(86400, 0)); from < least || to < max(from, 1) || to > most {
				t.Errorf("%d to %d is not within %d to %d", from, to, least, most)
			}
		}
	})
}

func TestParseResources(t *testing.T) {
	for words, want := range map[string]string{
		"mode=auto cpu.max=2 memory.max=16M": "{auto {50000000 2000000000} {16777216 16777216} 24h0m0s} <nil>",
		"mode=auto":                          "needs a bound", "cpu.max=1": "mode: it is missing", "mode=auto cpu.min=2 cpu.max=1": "above skein.resources.cpu.max", "mode=auto memory.max=512": "at least 6M",
	} {
		if got := fmt.Sprint(ParseResources(specOf(LabelResources, words).Labels)); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", words, got, want)
		}
	}
}
