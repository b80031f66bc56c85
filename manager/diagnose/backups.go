package diagnose

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/backup/destination"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
)

// checkBackups finds backups and standby copies that fail, and data in use that has none.
func (c *cluster) checkBackups() (found []Finding) {
	statuses := c.backups()
	if statuses == nil { // they could not be read
		return nil
	}
	for _, s := range statuses {
		what, fix := "backups in "+s.Target, run("skein backup run --all")
		if s.Kind != backup.Cluster {
			what, fix = "volume "+s.Name, run("skein backup run {}", s.Name)
		}
		if s.Problem != "" {
			found = append(found, about(what, problem("backup", fix.WithNote("Fix the cause first."), "%s", s.Problem))...)
		}
		if s.Spared.Count > 0 {
			fix := run("skein volume history {}", s.Name).WithNote(`Remove those that you no longer need with "skein backup rm".`)
			found = append(found, about(what, advice("backup-kept", fix, `backups stay in %s beyond "keep", as the last verified ones, those around a sharp shrink or those of former data: %d, with %s`,
				s.Target, s.Spared.Count, printable.Bytes(s.Spared.Size)))...)
		}
	}
	for _, v := range c.volumes() {
		if v.Standby != nil && v.Standby.Problem != "" {
			found = append(found, about("volume "+v.Name, problem("standby", run("skein volume inspect --cluster {}", v.Name), "%s", v.Standby.Problem))...)
		}
	}
	targets := list[backup.Target](c, endpoint.ListBackupTargets.Path+"?check=true")
	return slices.Concat(found, c.checkUnprotected(), checkSameDisk(targets), checkVersioning(targets), c.checkRestic(targets), c.checkSharedRestic(targets))
}

// checkUnprotected finds data in use that nothing backs up.
func (c *cluster) checkUnprotected() (found []Finding) {
	statuses := list[backup.Status](c, endpoint.GetBackupStatus.Path+"?unprotected=true")
	for _, gap := range backup.Gaps {
		if names := gap.NamesIn(statuses); names != nil {
			fix := Fix{}.WithNote("%s", gap.AdviceFor(statuses))
			found = append(found, about("cluster", advice("no-backup", fix, "%s have no backup", gap.Noun()).With(names...))...)
		}
	}
	return found
}

// checkSameDisk finds backups that would be lost together with their volumes.
func checkSameDisk(targets []backup.Target) (found []Finding) {
	for _, t := range targets {
		if len(t.SameDisk) > 0 {
			fix := Fix{}.WithNote(`Use S3, another machine or another disk: see "skein backup target set --help".`)
			finding := advice("backup-same-disk", fix, "%s is on the same disk as these volumes, so a disk failure would lose both", t.URL)
			found = append(found, about("backups in "+t.Name, finding.With(t.SameDisk...))...)
		}
	}
	return found
}

// checkVersioning finds buckets that grow for ever, because they keep what retention removes.
func checkVersioning(targets []backup.Target) (found []Finding) {
	for _, t := range targets {
		if t.Warning != "" {
			fix := Fix{}.WithNote("Lifecycle rules are set at the bucket's provider.")
			found = append(found, about("backups in "+t.Name, advice("bucket-versions", fix, "%s", t.Warning))...)
		}
	}
	return found
}

// checkRestic asks it of every node: any may get a volume, or come to lead.
func (c *cluster) checkRestic(targets []backup.Target) []Finding {
	i := slices.IndexFunc(targets, func(t backup.Target) bool { return strings.HasPrefix(t.URL, destination.ResticScheme) })
	if i < 0 {
		return nil
	}
	return each(c.nodes, func(n swarm.Node) []Finding {
		switch report := c.report(n.ID); {
		case report.NoRestic:
			fix := run("apt-get install restic || dnf install restic").On(hostname(n))
			return about("node "+hostname(n), problem("restic", fix, "restic is not installed, and the target %s needs it", targets[i].Name))
		case report.OutdatedRestic != "":
			// It still works in a repository that it has created. If it does not, the failed backup is the problem.
			fix := Fix{}.WithNote("On this node, " + destination.ResticUpgradeAdvice + ".")
			cause := "restic %s is too old: it cannot open the target %s if a newer restic has created that repository"
			return about("node "+hostname(n), advice("restic", fix, cause, report.OutdatedRestic, targets[i].Name))
		}
		return nil
	})
}
