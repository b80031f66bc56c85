package control

import (
	"fmt"

	"github.com/moby/moby/api/types/swarm"

	"skein/scheduler"
)

// checkPreferences warns of placement preferences that change nothing: docker takes any word.
func checkPreferences(spec *swarm.ServiceSpec) (warnings []string, err error) {
	if spec.TaskTemplate.Placement == nil {
		return nil, nil
	}
	for _, pref := range spec.TaskTemplate.Placement.Preferences {
		word := pref.Spread.SpreadDescriptor
		attribute, err := scheduler.ParseSpread(word)
		if err != nil {
			return nil, err
		}
		if attribute == "" {
			warnings = append(warnings, fmt.Sprintf("placement preference %q has no effect: it is not a node attribute, such as node.hostname or node.labels.NAME", word))
		}
	}
	return warnings, nil
}
