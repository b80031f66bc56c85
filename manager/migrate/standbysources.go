package migrate

import (
	"skein/manager/store"
	"skein/manager/volumes"
)

// standbySources notes of which data a standby copy is. The first release with standby copies did not. The next round would note it too,
// but there is no round while the source's node is dead, which is when the copy matters most.
var standbySources = documentStep("standby-sources", "standbys", func(tx store.ReadTx, volume string, record fields) {
	hasCopy := get[string](record, "Node") != ""
	if !hasCopy || get[volumes.Stamp](record, "Of") != (volumes.Stamp{}) {
		return
	}

	// No volume has this stamp, so a copy whose source is gone is kept as a spare.
	source := volumes.Stamp{ID: "unknown"}
	if copies := volumes.Open(tx, nil).Shared(volume); len(copies) > 0 {
		source = copies[0].Stamp
	}
	record.set("Of", source)
})
