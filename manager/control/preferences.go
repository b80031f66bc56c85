package control

import (
	"fmt"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/scheduler"
)

// checkPreferences warns of placement preferences that change nothing: docker takes any word. It refuses those that a manager of an older
// version could not place tasks by.
func checkPreferences(tx store.ReadTx, spec *swarm.ServiceSpec) (warnings []string, err error) {
	if spec.TaskTemplate.Placement == nil {
		return nil, nil
	}
	level := tx.Cluster().GetFeatureLevel()
	for _, pref := range spec.TaskTemplate.Placement.Preferences {
		word := pref.Spread.SpreadDescriptor
		attribute, err := scheduler.ParseSpread(word)
		if err != nil {
			return nil, err
		}
		if level < api.LevelPreferences && !strings.Contains(attribute, ".labels.") {
			return nil, api.LevelTooLow("placement preference %q: spreading over anything but labels needs feature level %d, the cluster has %d",
				word, api.LevelPreferences, level)
		}
		if attribute == "" {
			warnings = append(warnings, fmt.Sprintf("placement preference %q has no effect: it is not a node attribute, such as node.hostname or node.labels.NAME", word))
		}
	}
	return warnings, nil
}
