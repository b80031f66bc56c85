package volumesync

import (
	"encoding/json"

	"skein/manager/api/oneoff"
)

// IsOneOff reports whether a task is known to be a command of "skein run --like".
func (s *Syncer) IsOneOff(id string) bool {
	var labels map[string]string
	_ = json.Unmarshal(assignmentsByTask(s.currentCluster())[id].GetServiceLabelsJson(), &labels) // A service may have no labels.
	return labels[oneoff.Label] != ""
}
