package diagnose

import (
	"cmp"
	"slices"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/checkup"
	"skein/manager/api/jsondiff"
	"skein/manager/api/route"
	"skein/manager/api/volume"
)

// settingNames has the user's words for the fields of a spec, by the beginning of their paths. The first match counts. A field without
// a name cannot break a service, or only repeats another field.
var settingNames = []struct{ path, name string }{
	{"Labels." + backup.Label, ""},
	{"Labels." + volume.LabelStandby, ""},
	{"Labels.skein.comment", ""},
	{"Labels.com.docker.stack.", ""},
	{"ForceUpdate", ""},
	{"RollbackConfig", ""},
	{"Labels." + route.Label, "routes"},
	{"Labels.skein.", "x-skein settings"},
	{"Labels", "labels"},
	{"Image", "image"},
	{"Command", "entrypoint"},
	{"Args", "command"},
	{"Dir", "working_dir"},
	{"User", "user"},
	{"Hostname", "hostname"},
	{"Hosts", "extra_hosts"},
	{"DNSConfig", "dns"},
	{"Mounts", "volumes"},
	{"Secrets", "secrets or project files"},
	{"Configs", "configs"},
	{"Healthcheck", "healthcheck"},
	{"ReadOnly", "read_only"},
	{"Capability", "capabilities"},
	{"Sysctls", "sysctls"},
	{"Ulimits", "ulimits"},
	{"Resources", "resources"},
	{"Placement", "placement"},
	{"RestartPolicy", "restart_policy"},
	{"Networks", "networks"},
	{"LogDriver", "logging"},
	{"Mode", "replicas"},
	{"UpdateConfig", "update_config"},
	{"EndpointSpec.Mode", "endpoint_mode"},
	{"EndpointSpec", "ports"},
}

// suspectChanges names the changes that may have broken a service. It gives no values, because people pass findings on.
func suspectChanges(changes []jsondiff.Change) (names []string) {
	var environment []jsondiff.Change
	for _, c := range changes {
		path := strings.TrimPrefix(c.Path, "TaskTemplate.")
		path = strings.TrimPrefix(path, "ContainerSpec.")
		if strings.HasPrefix(path, "Env[") {
			environment = append(environment, c)
		} else if name := settingName(path); name != "" {
			names = append(names, name)
		}
	}
	if environment != nil {
		names = append(names, cmp.Or(changedVariables(environment), "environment"))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func settingName(path string) string {
	for _, setting := range settingNames {
		if strings.HasPrefix(path, setting.path) {
			return setting.name
		}
	}
	return "other settings"
}

// changedVariables returns a text such as "environment (A, B)", or "" if the entries do not tell the names.
func changedVariables(changes []jsondiff.Change) string {
	// A new variable shifts those behind it. An entry that has only moved is in two changes.
	count := map[string]int{}
	for _, c := range changes {
		count[c.Old]++
		if c.New != c.Old { // Two hidden values look the same.
			count[c.New]++
		}
	}
	var names []string
	for entry, n := range count {
		if name, _, ok := strings.Cut(entry, "="); ok && n == 1 {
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
