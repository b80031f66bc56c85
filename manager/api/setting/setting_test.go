package setting

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"
)

func TestEveryRowIsCompleteAndFound(t *testing.T) {
	for _, s := range table {
		if s.Title == "" || s.Help == "" || s.Want == "" {
			t.Errorf("%s needs a title, help and a type", s.Name)
		}
		if s.Default != "" && !s.valid(s.Default) {
			t.Errorf("%s refuses its default %q", s.Name, s.Default)
		}
		if m, _ := Find(s.On, s.Name); m.Setting != s || m.Item != s.placeholder {
			t.Errorf("%s is hidden by another row", s.Name)
		}
	}
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{"0": 0, "-5s": -5 * time.Second, "7d": 7 * day, "1.5d": 36 * time.Hour, "1d12h": 36 * time.Hour} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "d", "7", "1h2d", "1d1d", "1d-1h", "-1d", "1d5", "1ds", "7days", "106752d", "106751d24h"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q was read as %v", text, got)
		}
	}
}

// storedForms has labels without Prefix. What a release has accepted must stay as it is: an unchanged file gives an empty plan.
var storedForms = []struct{ written, stored string }{
	{"canary=true", "canary=true"},
	{"routes.0.sticky=false", "routes.0.sticky=false"},
	{"routes.timeout=60s", "routes.timeout=60s"},
	{"routes.redirect=no", "routes.redirect=no"},
	{"backup.db.keep=30d", "backup.db.keep=30d"},
	{"backup.db.enabled=false", "backup.db.enabled=false"},
	{"cron.schedule=@every  90s", "cron.schedule=@every  90s"},
	{"comment=1d", "comment=1d"},
	{"alerts.disk=", "alerts.disk="},
	{"node.down-hold=0m", "node.down-hold=0m"},

	{"canary=Yes", "canary=on"},
	{"freeze=true", "freeze=on"},
	{"routes.3.https=false", "routes.3.https=off"},
	{"node.end-after=no", "node.end-after=off"},
	{"node.orphan-after=1d30m", "node.orphan-after=24h30m"},
	{"backup.db.keep=1.5d", "backup.db.keep=36h"},
	{"backup.db.verify=@every 7d", "backup.db.verify=@every 168h"},
	{"backup.my.db.zone=UTC", "backup.my.db.timezone=UTC"},
	{"cron.timezone=UTC", "cron.zone=UTC"},
}

func labelsOf(assignments ...string) map[string]string {
	labels := map[string]string{}
	for _, assignment := range assignments {
		key, value, _ := strings.Cut(assignment, "=")
		labels[Prefix+key] = value
	}
	return labels
}

func TestStoredForms(t *testing.T) {
	for _, c := range storedForms {
		labels := labelsOf(c.written)
		Normalize(Any, labels)
		if err := Check(Any, labels); err != nil || !maps.Equal(labels, labelsOf(c.stored)) {
			t.Errorf("%s: got %v, %v, want %s", c.written, labels, err, c.stored)
		}
	}
}

func TestAnAddedAliasReplacesTheStoredLabel(t *testing.T) {
	labels := labelsOf("cron.zone=UTC", "cron.timezone=Asia/Tokyo")
	read := CronZone.Get(labels)
	Normalize(Service, labels)
	if read != "Asia/Tokyo" || !maps.Equal(labels, labelsOf("cron.zone=Asia/Tokyo")) {
		t.Errorf("read %s, stored %v", read, labels)
	}
}

func TestRefusalsNameTheLabelAndTheFix(t *testing.T) {
	for written, want := range map[string]string{
		"priority=1001":            "-1000 to 1000",
		"cron.deadline=366d":       "365d",
		"rebalanse=on":             `"rebalance"?`,
		"autoscal.max=3":           `"autoscale"?`,
		"backup.db.kepe=3":         `"keep"?`,
		"routes.2.pasword=hunter2": `"password"?`,
		"sticky=on":                `"skein.routes.sticky"?`,
		"cron=@daily":              "schedule",
		"encryption=on":            "skein cluster set",
		"notify=x":                 "top of the file",
	} {
		labels := labelsOf(written)
		wrong, ok := errors.AsType[*Error](Check(Service, labels))
		if !ok || labels[wrong.Label] == "" || !strings.Contains(wrong.Error(), want) || strings.Contains(wrong.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %s", written, wrong, want)
		}
	}
}

func TestGrants(t *testing.T) {
	for _, c := range []struct {
		label string
		grant bool
	}{
		{"team", false},
		{"skein.routes.1.password", false},
		{"skein.routes.misspelled", false},
		{"skein.backup.db.to", true},
		{"skein.backup.db.enabled", false},
		{"skein.backup.db.newer", true},
		{"skein.priority", true},
		{"skein.run", true},
		{"skein.newer", true},
	} {
		if grant := NeedsGrant(c.label); grant != c.grant {
			t.Errorf("got %v, want %+v", grant, c)
		}
	}
}

func FuzzNormalize(f *testing.F) {
	for _, c := range storedForms {
		for label, value := range labelsOf(c.written) {
			f.Add(label, value)
		}
	}
	f.Fuzz(func(t *testing.T, label, value string) {
		for _, s := range table {
			if stored := s.Stored(value); s.Stored(stored) != stored {
				t.Errorf("%s: %q is stored as %q, which changes again", s.Name, value, stored)
			}
		}
		if _, err := time.ParseDuration(value); err == nil && WithoutDays(value) != value {
			t.Errorf("%q was rewritten, although releases read it", value)
		}
		if want, err := ParseDuration(value); err == nil {
			if got, err := time.ParseDuration(WithoutDays(value)); err != nil || got != want {
				t.Errorf("%q is %v, but releases read %v, %v", value, want, got, err)
			}
		}
		labels := map[string]string{label: value}
		before := Check(Service, labels)
		Normalize(Service, labels)
		if after := Check(Service, labels); (before == nil) != (after == nil) {
			t.Errorf("%s=%q: %v, but in its stored form %v", label, value, before, after)
		}
	})
}
