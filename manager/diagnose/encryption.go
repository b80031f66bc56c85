package diagnose

import (
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/site"
)

// checkEncryption warns of plain text over public addresses, and of a switch that has not ended.
func checkEncryption(rows []endpoint.NetStatusRow) (found []Finding) {
	nodes := where(rows, func(r endpoint.NetStatusRow) bool { return r.Table == api.MeshTable })
	inSite := map[string]int{}
	for _, n := range nodes {
		inSite[n.Site]++
	}
	var exposed, exempted, waiting []string
	for _, n := range nodes {
		switch {
		case n.Waiting() != "":
			waiting = append(waiting, n.Waiting())
		case !site.PublicText(n.Addr) || len(nodes) == 1:
		case n.Encryption == "off" || n.Encryption == "":
			exposed = append(exposed, n.Hostname+" ("+n.Addr+")")
		case n.PlainSite && inSite[n.Site] > 1:
			exempted = append(exempted, n.Hostname+" ("+n.Addr+", site "+n.Site+")")
		}
	}
	for i, names := range [][]string{exposed, exempted} {
		fix := []Fix{run("skein cluster set encryption=on"), run("skein cluster unset encryption.plain-sites")}[i]
		if slices.Sort(names); len(names) > 0 {
			found = append(found, advice("plain-text", fix, "requests travel between nodes in plain text, over the public addresses of %s", strings.Join(checkup.Few(names), ", ")))
		}
	}
	if len(waiting) > 0 {
		found = append(found, problem("encryption", run("skein net status"), "encryption is %s, and until that ends nodes take plain text", nodes[0].Encryption).With(waiting...))
	}
	return about("cluster", found...)
}
