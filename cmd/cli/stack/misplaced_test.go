package stack

import "testing"

func TestSpellingsAndMistakesInSettings(t *testing.T) {
	const web = "services:\n  web:\n    image: web\n"
	const volume = web + "    volumes: [db:/db]\nvolumes:\n  db:\n"
	for name, c := range map[string]struct {
		file string
		want []string
	}{
		"new spellings": {web + "    x-skein: {freeze: true, cron: {schedule: '@every 2d', timezone: Asia/Tokyo, deadline: 1d}}",
			[]string{`"skein.freeze":"on"`, `"@every 48h"`, `"skein.cron.zone":"Asia/Tokyo"`, `"skein.cron.deadline":"24h"`, "!timezone"}},
		"released spellings": {web + "    x-skein: {canary: true, routes: {host: a.test, sticky: false, timeout: 60s}}",
			[]string{`"skein.canary":"true"`, `"skein.routes.sticky":"false"`, `"skein.routes.timeout":"60s"`, "!ignored"}},
		"under a volume": {volume + "    x-skein: {backup: {to: t, zone: UTC, keep: 7d}, standby: {every: 1d, failover: false}}",
			[]string{`db.timezone":"UTC"`, `db.keep":"7d"`, `db.every":"24h"`, `db.failover":"off"`}},
		"a name and its alias": {web + "    x-skein: {cron: {schedule: '@daily', zone: UTC, timezone: UTC}}", []string{"refused: a.yml:4: ", "twice"}},
		"a wrong zone":         {web + "    x-skein:\n      cron:\n        schedule: '@daily'\n        timezone: Mars", []string{"refused: a.yml:7: "}},
		"a wrong label":        {web + "    deploy:\n      labels:\n      - a=b\n      - skein.priority=high", []string{"refused: a.yml:7: "}},
		"a misspelled key":     {web + "    x-skein: {cron: {shedule: '@daily'}}", []string{"refused: a.yml:4: ", `"schedule"?`}},

		"x-skien":             {web + "    x-skien: {hook: before}", []string{"a.yml:4: services.web.x-skien: ignored", `"x-skein"?`, "!skein.hook"}},
		"x-Skein at the top":  {web + "x-Skein: {notify: []}", []string{"a.yml:4: x-Skein: ignored"}},
		"x-skin of a volume":  {volume + "    x-skin: {backup: {to: t}}", []string{"a.yml:7: volumes.db.x-skin: ignored"}},
		"other extensions":    {web + "x-skin: {color: red}\nx-skein-2: {hook: before}", []string{"!ignored", "!refused"}},
		"a container's label": {web + "    labels:\n    - a=b\n    - skein.routes=a.test", []string{"a.yml:6: ", "ignored", "deploy.labels"}},
		"labels in both":      {web + "    labels: &both {skein.routes: a.test}\n    deploy: {labels: *both}", []string{"!ignored", "!refused"}},
		"a volume's label":    {volume + "    labels: {skein.backup.to: t}", []string{"a.yml:7: ", "ignored", "x-skein of a volume"}},
		"a misspelled prefix": {web + "    deploy: {labels: {skien.routes: a.test}}", []string{"a.yml:4: ", "ignored", `"skein.routes"?`}},
		"unknown and empty":   {web + "    x-skein: {nonsense: {}}", []string{"a.yml:4: services.web.x-skein.nonsense: ignored"}},
		"an empty canary":     {web + "    x-skein: {canary: {}}", []string{"a.yml:4: services.web.x-skein.canary: ignored", `"on"`, `!"skein.canary`}},
		"an empty password":   {web + "    routes: [{host: a.test, password: {}}]", []string{"routes.0.password: ignored"}},
		"nothing, on purpose": {web + "    x-skein: {hook: , routes: []}", []string{"!ignored", "!refused"}},
	} {
		t.Run(name, func(t *testing.T) {
			inDir(t, "a.yml", c.file)
			cluster := testCluster()
			contains(t, outcome(t, cluster, "new", Input{}), c.want...)
		})
	}
}
