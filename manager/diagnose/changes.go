package diagnose

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/checkup"
	"skein/manager/api/composekey"
	"skein/manager/api/jsondiff"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
)

// harmlessKeys begin the keys that cannot break a service, or only repeat another key.
var harmlessKeys = []string{
	"labels." + backup.Label, "labels." + volume.LabelStandby, "labels.skein.comment", "labels.com.docker.stack.", "force_update", "rollback_config",
}

// suspectChanges names the changes that may have broken a service. It gives no values, because people pass findings on.
func suspectChanges(changes []jsondiff.Change) (names []string) {
	var environment []jsondiff.Change
	for _, c := range changes {
		// Both are advised for overload, which a rollback would make worse.
		addsLimit := c.Path == "Labels."+limitLabel && c.Old == ""
		if addsLimit || addsReplicas(c) {
			continue
		}

		switch name := settingName(c.Path); name {
		case "":
		case "environment":
			environment = append(environment, c)
		default:
			names = append(names, name)
		}
	}
	if environment != nil {
		names = append(names, cmp.Or(changedVariables(environment), "environment"))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// addsReplicas reports whether a change raises the replicas or their bounds.
func addsReplicas(c jsondiff.Change) bool {
	counts := []string{"Mode.Replicated.Replicas", "Labels." + setting.AutoscaleMin.Name, "Labels." + setting.AutoscaleMax.Name}
	before, errBefore := strconv.Atoi(c.Old)
	after, errAfter := strconv.Atoi(c.New)
	return slices.Contains(counts, c.Path) && errBefore == nil && errAfter == nil && after > before
}

// settingName returns the section of a Compose file that has a field, or "" for a harmless one.
func settingName(field string) string {
	key := composekey.Of(field)
	beginsWith := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	switch {
	case slices.ContainsFunc(harmlessKeys, beginsWith):
		return ""
	case beginsWith("labels." + route.Label):
		return "routes"
	case beginsWith("labels.skein."):
		return "x-skein settings"
	case beginsWith("secrets"):
		return "secrets or project files"
	}
	if end := strings.IndexAny(key, ".["); end >= 0 {
		return key[:end]
	}
	return key
}

// changedVariables returns a text such as "environment (A, B)", or "" if the entries do not tell the names.
func changedVariables(changes []jsondiff.Change) string {
	var names []string
	for _, c := range changes {
		if name, _, ok := strings.Cut(cmp.Or(c.New, c.Old), "="); ok {
			names = append(names, name)
		}
	}
	if names == nil {
		return ""
	}
	slices.Sort(names)
	return "environment (" + strings.Join(checkup.Few(slices.Compact(names)), ", ") + ")"
}

// describeRollback words the status of an update that was rolled back, which says so itself up to twice. The wording decides nothing.
func describeRollback(message string) string {
	for _, repeated := range []string{"rollback completed", ": ", "stack rolled back", "update rolled back"} {
		message = strings.TrimPrefix(message, repeated)
	}
	if message != "" && message[0] != ' ' && message[0] != ':' {
		message = ": " + message
	}
	return "the last update was rolled back" + message
}
