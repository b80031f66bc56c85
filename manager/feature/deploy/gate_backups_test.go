package deploy

import (
	"testing"

	"skein/manager/api/backup"
	"skein/manager/api/project"
)

func TestWhichBackupSettingsAreRefused(t *testing.T) {
	file := func(settings backup.Settings, options ...option) project.Project {
		p := shop(app("db", "v1", append(options, storedIn("pg:/pg"))...))
		p.Backup = settings
		return p
	}
	inProject := func(source string) project.Project {
		p := file(backup.Settings{"to": "t"}, storedIn(source+":/d"))
		p.Binds = []project.Bind{found(source)}
		return p
	}
	usual := backup.Settings{"to": "t"}
	short := backup.Settings{"to": "t", "keep": "1m"}
	off := with(`"Labels":{"skein.backup.nas.enabled":"off"}`)

	for _, test := range []struct {
		name          string
		before, after project.Project
		want          string
	}{
		{name: "a target that exists", before: file(nil), after: file(usual)},
		{name: "a mistyped target", before: file(usual), after: file(backup.Settings{"to": "typo"}), want: "typo"},
		{name: "a volume's mistyped target", before: file(nil), after: file(nil, with(`"Labels":{"skein.backup.pg.to":"typo"}`)), want: "typo"},
		{name: "a target that was missing before", before: file(backup.Settings{"to": "typo"}), after: file(backup.Settings{"to": "typo"}, storedIn("up:/up"))},
		{name: "minutes for months", before: file(usual), after: file(short), want: "shop"},
		{name: "a retention that was short before", before: file(short), after: file(short, replicas(0))},
		{name: "a path outside the project", before: file(usual), after: file(usual, storedIn("/srv/up:/up")), want: "/srv/up"},
		{name: "the same without backups", before: file(nil), after: file(nil, storedIn("/srv/up:/up"))},
		{name: "backups begin beside such a path", before: file(nil, storedIn("/srv/up:/up")), after: file(usual, storedIn("/srv/up:/up")), want: "/srv/up"},
		{name: "backups begin beside a share whose backups are off", before: file(nil, storedIn("nas:/up:nfs=/x")), after: file(usual, storedIn("nas:/up:nfs=/x"), off)},
		{name: "such a path was allowed before", before: file(usual, storedIn("/srv/up:/up")), after: file(short, storedIn("/srv/up:/up")), want: "shop"},
		{name: "a path that is only read", before: file(usual), after: file(usual, storedIn("/srv/up:/up:ro"))},
		{name: "logs and sockets", before: file(usual), after: file(usual, storedIn("/srv/logs:/l", "/var/run/a.sock:/a.sock"))},
		{name: "a project folder", before: file(usual), after: inProject("/app/up")},
		{name: "a single file", before: file(usual), after: inProject("/app/app.db"), want: "/app/app.db"},
		{name: "a share", before: file(usual), after: file(usual, storedIn("nas:/up:nfs=/x")), want: "nas"},
		{name: "a share whose backups are off", before: file(usual), after: file(usual, storedIn("nas:/up:nfs=/x"), off)},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deployAllowing(test.before, project.Succeeded, "typo", "shop", "/srv/up")
				plan := c.planReviewed(test.after, project.Review{SingleFiles: []string{"./app.db"}})
				if got := atStake(plan); got != test.want {
					t.Errorf("at stake: %q, want %q: %v", got, test.want, plan.Refusal())
				}
			})
		})
	}
}

func TestUncoveredDataIsRefusedWhoeverDeploys(t *testing.T) {
	for _, test := range []struct {
		name     string
		settings map[string]string
		want     string
	}{
		{name: "an admin repeats the settings", settings: backedUp("t", "7").file.Backup, want: "nas"},
		{name: "a deployer's arrive empty", settings: map[string]string{}, want: "nas"},
		{name: "the file has none"},
		{name: "the file ends them", settings: map[string]string{"enabled": "off"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(backedUp("t", "7").file, project.Succeeded)

				next := backedUp("t", "7", storedIn("nas:/up:nfs=/x"))
				next.file.Backup = test.settings
				if got := c.namesRefused(next); got != test.want {
					t.Errorf("at stake: %q, want %q", got, test.want)
				}
			})
		})
	}
}
