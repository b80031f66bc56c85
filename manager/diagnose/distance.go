package diagnose

import (
	"skein/manager/api/endpoint"
	"skein/manager/api/site"
)

// farMillis is a round trip that no two machines of one data centre have.
const farMillis = 20

// checkSites finds nodes that are far apart, in a cluster that knows no sites.
func checkSites(rows []endpoint.NetStatusRow) []Finding {
	var farthest endpoint.NetStatusRow
	for _, row := range rows {
		if row.Site != "" {
			return nil
		}
		if row.DelayMillis > farthest.DelayMillis {
			farthest = row
		}
	}
	if farthest.DelayMillis < farMillis {
		return nil
	}

	fix := run("skein node update --label-add "+site.Label+"={} {}", need("SITE"), farthest.Hostname).WithNote("Give each node the name of its data centre.")
	return about("cluster", advice("sites", fix, "node %s and the leader are %d ms apart, and no node has a site, so requests go to distant replicas too",
		farthest.Hostname, farthest.DelayMillis))
}
