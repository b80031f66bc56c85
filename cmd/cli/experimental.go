package cli

import "github.com/spf13/cobra"

// macOSNote is part of the root's help on macOS.
const macOSNote = "\nThe macOS client is experimental: it has not been tested on macOS.\n"

// clusterVolumeFlags are the flags of "volume create" that only apply to cluster volumes.
var clusterVolumeFlags = []string{
	"availability", "group", "limit-bytes", "required-bytes", "scope", "secret", "sharing", "topology-preferred", "topology-required", "type",
}

// markExperimental says in docker's help texts which features have only been tested against stand-ins: GPUs, and cluster volumes with
// their CSI drivers. The mark is only text. Docker's own annotation for experimental features would hide the flags.
func markExperimental(root *cobra.Command) {
	for _, parent := range []*cobra.Command{root, child(root, "container")} {
		markFlags(child(parent, "run"), "gpus")
		markFlags(child(parent, "create"), "gpus")
	}
	volume := child(root, "volume")
	markFlags(child(volume, "create"), clusterVolumeFlags...)
	child(volume, "update").Short = "Update a cluster volume (CSI, experimental)"
}

func markFlags(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		cmd.Flags().Lookup(name).Usage += " (experimental)"
	}
}
