// Skein updates many services start-first unless their files say otherwise. That adds an update_config and a rollback_config full of
// defaults to a spec, which read as if somebody had turned rollbacks off. This file folds them for the brief plan.

package deploy

import (
	"maps"
	"slices"
	"strings"

	"skein/manager/api/composekey"
	"skein/manager/api/project"
)

// chosenConfig has the fields of an update_config or rollback_config that exists only because Skein chose the order.
var chosenConfig = map[string]string{"FailureAction": "pause", "MaxFailureRatio": "0", "Order": "start-first", "Parallelism": "1"}

// foldChosenOrders returns the changes with shorter summaries. The plan itself stays whole, for --format.
func (r *run) foldChosenOrders(changes []project.Change) (folded []project.Change) {
	for _, c := range changes {
		var hasUpdateConfig, hasRollbackConfig bool
		if r.deployment != nil { // A rollback reads no files.
			hasUpdateConfig, hasRollbackConfig = r.deployment.WrittenConfigs(c.Name)
		}

		c.Summary = foldChosenOrder(c, hasUpdateConfig, hasRollbackConfig)
		folded = append(folded, c)
	}
	return folded
}

// foldChosenOrder returns the summary of a change, given which configs the files have. Those are never folded.
func foldChosenOrder(c project.Change, hasUpdateConfig, hasRollbackConfig bool) []string {
	if len(c.Summary) == 0 {
		return c.Summary
	}

	summary := c.Summary
	if appears, vanishes := chosenConfigChange(c.Fields, "RollbackConfig."); !hasRollbackConfig && (appears || vanishes) {
		summary = withoutFacts(summary, "RollbackConfig.")
	}

	switch appears, vanishes := chosenConfigChange(c.Fields, "UpdateConfig."); {
	case hasUpdateConfig:
	case appears: // Data or a lack of room can still force the other order.
		summary = append(withoutFacts(summary, "UpdateConfig."), "updates now start the new task first, where possible")
	case vanishes:
		summary = append(withoutFacts(summary, "UpdateConfig."), "updates now stop the old task first")
	}
	return summary
}

// chosenConfigChange reports whether the fields under a prefix go from nothing to exactly chosenConfig, or back.
func chosenConfigChange(fields []project.Field, prefix string) (appears, vanishes bool) {
	before := map[string]string{}
	after := map[string]string{}
	for _, f := range fields {
		name, isWithin := strings.CutPrefix(f.Path, prefix)
		if isWithin && f.Old != "" {
			before[name] = f.Old
		}
		if isWithin && f.New != "" {
			after[name] = f.New
		}
	}

	appears = len(before) == 0 && maps.Equal(after, chosenConfig)
	vanishes = len(after) == 0 && maps.Equal(before, chosenConfig)
	return appears, vanishes
}

// withoutFacts leaves out what a summary says of the fields under a prefix. Each such fact begins with its Compose key.
func withoutFacts(summary []string, prefix string) []string {
	return slices.DeleteFunc(slices.Clone(summary), func(fact string) bool { return strings.HasPrefix(fact, composekey.Of(prefix)) })
}
