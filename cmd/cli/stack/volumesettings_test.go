package stack

import "testing"

func TestVolumeSettings(t *testing.T) {
	const (
		file = `services:
  a-reader: {image: a, volumes: ["pg:/d:ro"]}
  a-hook: {image: a, volumes: ["pg:/d"], x-skein: {hook: before}}
  db: {image: db, volumes: ["pg:/d", "both:/b"]}
  web: {image: web, volumes: ["both:/b"]}
volumes:
`
		pg   = file + "  both:\n  pg:\n    x-skein:\n      "
		csi  = file + "  both:\n  pg: {driver: d, x-cluster-spec: "
		both = file + "  pg:\n  both:\n    x-skein:\n      "
	)
	for name, c := range map[string]struct {
		file, service string
		want          []string
	}{
		"its writer":         {pg + "backup: {to: t, keep: 7}", "db", []string{`"skein.backup.new_pg.to":"t"`, `"skein.backup.new_pg.keep":"7"`}},
		"a command":          {pg + "backup: {to: t, dump: [pg_dump, -Z, 0]}", "db", []string{`dump":"[\"pg_dump\",\"-Z\",\"0\"]"`}},
		"Skein's commands":   {pg + "backup: {dump: true}", "db", []string{`"skein.backup.new_pg.dump":"true"`, "!new_pg.to"}},
		"a named service":    {both + "backup: {to: t, dump: x, service: web}", "web", []string{"skein.backup.new_both.dump", "!.service"}},
		"which service":      {both + "backup: {to: t, dump: x}", "", []string{"refused: a.yml:10: ", "db or web"}},
		"another's service":  {pg + "backup: {to: t, service: web}", "", []string{"refused: a.yml:10: volumes.pg.x-skein.backup.service"}},
		"a typo":             {pg + "backup:\n        to: t\n        kep: 7", "", []string{"refused: a.yml:12: volumes.pg.x-skein.backup.kep"}},
		"another setting":    {pg + "mirror: {every: 1m}", "", []string{"refused: a.yml:10: ", "unknown key"}},
		"a standby":          {pg + "standby: {every: 1m, failover: 30s}", "db", []string{`"skein.standby.new_pg.failover":"30s"`}},
		"a short lease":      {pg + "standby: {failover: 1s}", "", []string{"refused: a.yml:10: ", "10s or more"}},
		"a cluster volume":   {csi + "{capacity_range: {required_bytes: 1G}, access_mode: {mount_volume: {fs_type: xfs}}}}", "db", []string{`"Type":"cluster","Source":"new_pg"`, `RequiredBytes\":1073741824`, `FsType\":\"xfs`}},
		"a typo in its spec": {csi + "{capacity: 1G}}", "", []string{"refused: a.yml:8: volumes.pg.x-cluster-spec", "capacity"}},
		"a block device":     {csi + "{access_mode: {block_volume: {}}}}", "", []string{"refused: ", "block devices"}},
		"a volume per slot":  {pg + "backup: {to: t}\n    name: 'pg-{{.Task.Slot}}'", "db", []string{`"skein.backup.pg-{{.Task.Slot}}.to":"t"`}},
		"a volume per node":  {pg + "backup: {to: t}\n    name: 'pg-{{.Node.ID}}'", "", []string{"refused: ", "each replica has its own"}},
		"backups ended":      {pg + "backup: off", "db", []string{`"skein.backup.new_pg.enabled":"off"`}},
		"a standby ended":    {pg + "standby: false", "db", []string{`"skein.standby.new_pg.enabled":"off"`}},
		"off with settings":  {pg + "backup: {to: t, enabled: off}", "", []string{"refused: ", "contradicts"}},
		"no keys":            {pg + "backup: offsite", "", []string{"refused: a.yml:10: "}},
		"a device":           {file + "  both:\n  pg: {driver_opts: {type: nfs, device: ':/x'}, x-skein: {backup: {to: t}}}", "", []string{"refused: ", "no local volume"}},
	} {
		t.Run(name, func(t *testing.T) {
			inDir(t, "a.yml", c.file)
			if c.service != "" {
				contains(t, asJSON(must(must(Open(Input{Files: []string{"a.yml"}})).ReadCompose(t.Context(), "new")).Services[c.service]), c.want...)
				return
			}
			cluster := testCluster()
			contains(t, outcome(t, cluster, "new", Input{}), c.want...)
		})
	}
	inDir(t, "a.yml", "services: {db: {image: db, volumes: ['pg:/d']}}\nvolumes: {pg: {x-skein: {backup: {to: t}}}}")
	contains(t, outcome(t, testCluster(), "docker", Input{}), "refused: ")
}
