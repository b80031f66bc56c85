package diagnose

import (
	"strings"
	"testing"

	"skein/manager/api/backup"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
)

func TestBackupTargets(t *testing.T) {
	bucket, repository := backup.Target{Name: "off", URL: "s3://b/"}, backup.Target{Name: "off", URL: "restic:/r"}
	versioned := backup.Target{Name: "off", URL: "s3://b/", Warning: "add a lifecycle rule"}
	for name, c := range map[string]struct {
		target backup.Target
		report checkup.Report
		want   string
	}{
		"restic is not needed":  {bucket, checkup.Report{OutdatedRestic: "0.12.1"}, ""},
		"restic is fine":        {repository, checkup.Report{}, ""},
		"restic is missing":     {repository, checkup.Report{NoRestic: true}, "node b: restic is not installed"},
		"restic is too old":     {repository, checkup.Report{OutdatedRestic: "0.12.1"}, "node b: restic 0.12.1 is too old"},
		"the volume's own disk": {backup.Target{Name: "off", URL: "/b", SameDisk: []string{"pg"}}, checkup.Report{}, "backups in off: /b"},
		"a versioned bucket":    {versioned, checkup.Report{}, "backups in off: add a lifecycle rule"},
	} {
		w := newWorld()
		w.paths[endpoint.GetBackupStatus.Path] = "[]"
		w.paths[endpoint.ListBackupTargets.Path] = []backup.Target{c.target}
		*w.reports["b"] = c.report
		cluster := newCluster(t.Context(), w.get)
		cluster.nodes = w.nodes
		var got string
		for _, f := range cluster.checkBackups() {
			got += f.Object + ": " + f.Cause
		}
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
