package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"skein/manager/store"
	"skein/runtime/reason"
	"skein/scheduler"
)

// namePlatforms adds both platforms and the fix to the explanation of a group whose image suits no node.
func (p *Placement) namePlatforms(view store.ReadTx, g *group, why explanation) explanation {
	if reason.Decode(why.code).Code != reason.NoPlatform {
		return why
	}

	candidates := []string{g.Node}
	if g.Node == "" {
		candidates = nil
		for _, n := range view.Nodes() {
			candidates = append(candidates, n.Id)
		}
	}

	var nodes []scheduler.Node
	for _, id := range candidates {
		if node, known := p.sched.Node(id); known {
			nodes = append(nodes, node)
		}
	}

	if advice := PlatformAdvice(g.Req, nodes); advice != "" {
		why.text = strings.TrimSuffix(why.text, ")") + "; " + advice + ")"
	}
	return why
}

// PlatformAdvice says how to get an image for the ready nodes that meet the constraints but have another platform; "" if there are none.
func PlatformAdvice(req *scheduler.Requirements, nodes []scheduler.Node) string {
	constraints := scheduler.Requirements{Constraints: req.Constraints}
	image := scheduler.Requirements{Platforms: req.Platforms}

	var ofNodes []scheduler.Platform
	for _, node := range nodes {
		isEligible := node.State == scheduler.Ready && constraints.MatchesAll(&node)
		if isEligible && node.Platform.Arch != "" && !image.MatchesAll(&node) {
			ofNodes = append(ofNodes, node.Platform)
		}
	}
	if len(ofNodes) == 0 {
		return ""
	}

	needed := platformList(ofNodes)
	return fmt.Sprintf("the image is for %s, not for %s: build it with --platform %s", platformList(req.Platforms), needed, needed)
}

// platformList spells platforms as --platform takes them. Nodes report the kernel's names.
func platformList(platforms []scheduler.Platform) string {
	imageArch := map[string]string{"x86_64": "amd64", "aarch64": "arm64"}

	var names []string
	for _, p := range platforms {
		names = append(names, strings.Trim(p.OS+"/"+cmp.Or(imageArch[p.Arch], p.Arch), "/"))
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ",")
}

// LacksPlatform reports whether the constraints allow some nodes, up or down, and the image suits none of them.
// A global service then wants a task on each of those nodes all the same, which waits and says why.
func LacksPlatform(view store.ReadTx, req *scheduler.Requirements) bool {
	if req == nil || len(req.Platforms) == 0 {
		return false
	}
	constraints := scheduler.Requirements{Constraints: req.Constraints}
	image := scheduler.Requirements{Platforms: req.Platforms}

	allowsNodes := false
	for _, record := range view.Nodes() {
		node := NodeOf(record)
		if !constraints.MatchesAll(&node) {
			continue
		}
		if image.MatchesAll(&node) {
			return false
		}
		allowsNodes = true
	}
	return allowsNodes
}
