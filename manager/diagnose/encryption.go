package diagnose

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/site"
)

// checkEncryption reports plain text that nobody has chosen or that crosses public addresses, and a switch that has not ended.
func checkEncryption(rows []endpoint.NetStatusRow, nodes []swarm.Node, clusterLabels func() map[string]string) (found []Finding) {
	mesh := where(rows, func(r endpoint.NetStatusRow) bool { return r.Table == api.MeshTable })
	inSite := map[string]int{}
	for _, n := range mesh {
		inSite[n.Site]++
	}

	var exposed, exempted, waiting []string
	for _, n := range mesh {
		switch {
		case n.Waiting() != "":
			waiting = append(waiting, n.Waiting())
		case !site.PublicText(n.Addr) || len(mesh) == 1:
		case n.Encryption == "off":
			exposed = append(exposed, n.Hostname+" ("+n.Addr+")")
		case n.PlainSite && inSite[n.Site] > 1:
			exempted = append(exempted, n.Hostname+" ("+n.Addr+", site "+n.Site+")")
		}
	}

	isPlain := len(mesh) > 1 && mesh[0].Encryption == "off"
	if isPlain && site.ChosenEncryption(clusterLabels()) != "off" {
		found = append(found, unchosenPlainText(mesh, nodes))
	} else if len(exposed) > 0 {
		found = append(found, publicPlainText(exposed, run("skein cluster set encryption=on")).With(missingForEncryption(mesh, nil)...))
	}
	if len(exempted) > 0 {
		found = append(found, publicPlainText(exempted, run("skein cluster unset encryption.plain-sites")))
	}
	if len(waiting) > 0 {
		found = append(found, problem("encryption", run("skein net status"), "encryption is %s, and until that ends nodes take plain text", mesh[0].Encryption).With(waiting...))
	}
	return about("cluster", found...)
}

// unchosenPlainText is a problem, because the owner has reason to believe that the cluster is encrypted.
func unchosenPlainText(mesh []endpoint.NetStatusRow, nodes []swarm.Node) Finding {
	fix := run("skein cluster set encryption=on").WithNote("First open UDP %d between the nodes. To accept plain text: skein cluster set encryption=off", api.CryptPort)
	return problem("plain-text", fix, "requests and passwords travel between nodes in plain text").With(missingForEncryption(mesh, nodes)...)
}

// missingForEncryption has a line for each node that cannot encrypt, or that keeps "skein upgrade" from turning encryption on.
func missingForEncryption(mesh []endpoint.NetStatusRow, nodes []swarm.Node) (lines []string) {
	lacksKernelModule := map[string]bool{}
	for _, n := range nodes {
		lacksKernelModule[n.ID] = !site.HasKernelWireGuard(n)
	}

	for _, n := range mesh {
		switch {
		case n.CannotEncrypt != "":
			lines = append(lines, n.Hostname+" cannot encrypt: "+n.CannotEncrypt)
		case !n.Live:
			lines = append(lines, n.Hostname+" is down")
		case lacksKernelModule[n.NodeID]:
			lines = append(lines, n.Hostname+" does not report the kernel module wireguard: without it, "+site.WithoutKernelWireGuard)
		}
	}
	return checkup.Few(lines)
}

func publicPlainText(nodes []string, fix Fix) Finding {
	slices.Sort(nodes)
	return advice("plain-text", fix, "requests travel between nodes in plain text, over the public addresses of %s", strings.Join(checkup.Few(nodes), ", "))
}
