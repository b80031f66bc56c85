// This file has the words for each cause, and its way out.

package survival

import (
	"fmt"
	"path"

	"skein/manager/api/health"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

func onlyMachine(host string) *health.Risk {
	return &health.Risk{
		Node: host, Cause: health.RiskOnlyMachine,
		Text: "the cluster has one machine",
		Fix:  `add two more with "skein machine add"`,
	}
}

func noStandby(host, name, fix string) *health.Risk {
	return &health.Risk{
		Node: host, Cause: health.RiskNoStandby,
		Text: fmt.Sprintf("%s is on %s, and has no standby copy", describeData(name), host),
		Fix:  fix,
	}
}

func manualFailover(host, name string) *health.Risk {
	return &health.Risk{
		Node: host, Cause: health.RiskManualFailover,
		Text: "automatic failover is off for " + describeData(name),
		Fix:  `add "failover: 30s" to the standby setting of each volume of the service`,
	}
}

func standbyNotReady(host, name, why string) *health.Risk {
	return &health.Risk{
		Node: host, Cause: health.RiskStandbyNotReady,
		Text: fmt.Sprintf("%s is not ready to fail over: %s", describeData(name), why),
		Fix:  fmt.Sprintf(`if this lasts, see "skein volume inspect --cluster %s"`, shellquote.Word(name)),
	}
}

func groupStays(host, group string) *health.Risk {
	return &health.Risk{
		Node: host, Cause: health.RiskVolumeGroup,
		Text: fmt.Sprintf("volume group %s stays with its data on %s", group, host),
		Fix:  "give the group's volumes a standby copy. A folder must first be copied into a named volume: see " + folderGuide,
	}
}

func clusterVolumeStays(host, why string) *health.Risk {
	return &health.Risk{
		Node: host, Cause: health.RiskClusterVolume,
		Text: why,
		Fix:  "run the volume's driver on a second node that reaches its storage",
	}
}

func noOtherNode(host, refusal string) *health.Risk {
	return &health.Risk{
		Node: host, Cause: health.RiskNoOtherNode,
		Text: "no other node takes the service: " + refusal,
		Fix:  "add a node that fits, or relax the service's constraints, host ports or reservations",
	}
}

func notRestarted(host string) *health.Risk {
	return &health.Risk{
		Node: host, Cause: health.RiskNotRestarted,
		Text: "the restart policy replaces no task",
		Fix:  `set the restart condition to "on-failure" or "any"`,
	}
}

func isNamedVolume(name string) bool { return !path.IsAbs(name) && !volume.IsUnnamedName(name) }

func describeData(name string) string {
	if path.IsAbs(name) {
		return "path " + name
	}
	return "volume " + name
}
