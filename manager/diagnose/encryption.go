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
func checkEncryption(rows []endpoint.NetStatusRow, clusterLabels func() map[string]string) (found []Finding) {
	nodes := where(rows, func(r endpoint.NetStatusRow) bool { return r.Table == api.MeshTable })
	inSite := map[string]int{}
	for _, n := range nodes {
		inSite[n.Site]++
	}
	var exposed, exempted, waiting, unable []string
	for _, n := range nodes {
		if n.CannotEncrypt != "" {
			unable = append(unable, n.Hostname+" cannot encrypt: "+n.CannotEncrypt)
		}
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
	if len(exposed) > 0 {
		f := plainText(exposed, run("skein cluster set encryption=on")).With(unable...)
		var notes []string
		if len(unable) > 0 {
			notes = append(notes, "First give each node the kernel module wireguard or /dev/net/tun, and restart its daemon.")
		}
		// Plain text that nobody has chosen is a problem: the owner has reason to believe that the cluster is encrypted.
		if clusterLabels()[site.LabelEncryption] != "off" {
			f.Severity = checkup.Problem
			notes = append(notes, "To accept plain text: skein cluster set encryption=off")
		}
		f.Fix = f.Fix.WithNote("%s", strings.Join(notes, " "))
		found = append(found, f)
	}
	if len(exempted) > 0 {
		found = append(found, plainText(exempted, run("skein cluster unset encryption.plain-sites")))
	}
	if len(waiting) > 0 {
		found = append(found, problem("encryption", run("skein net status"), "encryption is %s, and until that ends nodes take plain text", nodes[0].Encryption).With(waiting...))
	}
	return about("cluster", found...)
}

func plainText(nodes []string, fix Fix) Finding {
	slices.Sort(nodes)
	return advice("plain-text", fix, "requests travel between nodes in plain text, over the public addresses of %s", strings.Join(checkup.Few(nodes), ", "))
}
