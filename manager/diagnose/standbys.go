package diagnose

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// checkStandbys finds standby copies that cannot do their job, and lists the former ones that are kept until a person removes them.
func (c *cluster) checkStandbys() (found []Finding) {
	for _, v := range c.volumes() {
		what := "volume " + v.Name
		if v.SpareOf != "" {
			found = append(found, about(what, c.keptSpares(v)...)...)
		}
		if v.Standby == nil {
			continue
		}
		if v.Standby.PendingSpare != "" {
			found = append(found, about(what, advice("standby-kept", Fix{}.WithNote("It may have the newest writes, so do not remove that node."), "%s", v.Standby.PendingSpare))...)
		}
		if v.Standby.NoQuorum != "" {
			report := advice
			if v.Standby.Failover > 0 { // Somebody relies on it.
				report = problem
			}
			found = append(found, about(what, report("standby-quorum", run("skein volume mv --live {} {}", v.Name, need("WORKER")), "%s", v.Standby.NoQuorum))...)
		}
	}
	return found
}

func (c *cluster) keptSpares(v volume.Volume) (found []Finding) {
	// Measuring walks all files, so only this volume is asked for.
	query := url.Values{"name": {v.Name}}
	if slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool { return cp.Size < 0 }) {
		query.Set("measure", "1")
		if measured := list[volume.Volume](c, volume.Path+"?"+query.Encode()); len(measured) == 1 {
			v.Copies = measured[0].Copies
		}
	}
	for _, cp := range v.Copies {
		size := "size unknown"
		if cp.Size >= 0 {
			size = printable.Bytes(cp.Size)
		}
		fix := howToUse(sparesKeptWith(v, cp.NodeID, c.volumes()))
		fix = fix.WithNote(`When you miss nothing, run "skein volume rm --node %s %s".`, shellquote.Word(cp.Node), shellquote.Word(v.Name))
		found = append(found, advice("standby-kept", fix, "this former standby copy of %s (%s) is kept on node %s, because it may have writes that no other copy has", v.SpareOf, size, cp.Node))
	}
	return found
}

// sparesKeptWith returns the spares on a node that are of one snapshot with a spare, itself included.
func sparesKeptWith(spare volume.Volume, nodeID string, all []volume.Volume) (together []volume.Volume) {
	standbys := map[string]*volume.Standby{}
	for _, v := range all {
		if v.Standby != nil && len(v.Copies) > 0 {
			standbys[v.Name] = v.Standby
		}
	}
	own := standbys[spare.SpareOf]
	suffix := strings.TrimPrefix(spare.Name, spare.SpareOf)
	for _, v := range all {
		isOnNode := slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool { return cp.NodeID == nodeID })
		isOfSameMoment := v.Name == v.SpareOf+suffix
		// The volumes of another service may have been copied in the same second.
		isOfOtherSet := own != nil && standbys[v.SpareOf] != nil && !slices.Contains(own.With, v.SpareOf)
		isPartner := isOnNode && isOfSameMoment && !isOfOtherSet
		if v.Name == spare.Name || isPartner {
			together = append(together, v)
		}
	}
	return together
}

// howToUse says how to go back to the spares of one snapshot.
func howToUse(spares []volume.Volume) Fix {
	var commands []string
	for _, v := range spares {
		commands = append(commands, fmt.Sprintf(`"skein volume backup %s - | skein volume restore --replace %s -"`, shellquote.Word(v.Name), shellquote.Word(v.SpareOf)))
	}
	if len(commands) == 1 {
		return Fix{}.WithNote("To use it, run %s.", commands[0])
	}
	return Fix{}.WithNote("To use it, restore all volumes of that moment: scale their services to 0, run %s, and scale them up again.", strings.Join(commands, " and "))
}

// hasStandby reports whether a volume can fail over.
func hasStandby(v volume.Volume) bool { return v.Standby != nil && v.Standby.Node != "" }

// hasLiveStandby reports whether a volume has a standby copy on a node that is not known to be down.
func (c *cluster) hasLiveStandby(v volume.Volume) bool {
	return hasStandby(v) && !slices.ContainsFunc(c.nodes, func(n swarm.Node) bool {
		return hostname(n) == v.Standby.Node && n.Status.State == swarm.NodeStateDown
	})
}

// volumesToFailOver returns one volume of each set that services use on a node, and that has a standby copy.
func (c *cluster) volumesToFailOver(nodeID string) (names []string) {
	var covered []string
	for _, v := range c.volumes() {
		isUsedThere := slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool { return cp.NodeID == nodeID && len(cp.Users) > 0 })
		if c.hasLiveStandby(v) && isUsedThere && v.Kind == volume.Named && !slices.Contains(covered, v.Name) {
			names = append(names, v.Name)
			covered = append(covered, v.Standby.With...)
		}
	}
	return names
}
