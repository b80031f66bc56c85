package review

import (
	"path"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

const (
	dockerRoot    = "/var/lib/docker"
	dockerVolumes = dockerRoot + "/volumes"
)

// DockerRootBinds names the binds that look into Docker's data directory.
func DockerRootBinds(c *Change, to Reader) {
	for _, name := range ledger.SortedKeys(c.Target.Services) {
		for _, m := range ledger.BindsOf(c.Target.Services[name].Spec) {
			source := path.Clean(m.Source)
			if project.Within(source, dockerRoot) {
				to.NoticeAbout(project.Warns, name, source+" is in Docker's data directory, where Skein itself writes nothing. "+dockerRootAdvice(source))
			}
		}
	}
}

func dockerRootAdvice(source string) string {
	if project.Within(source, dockerVolumes) {
		return "Tasks find only the volumes that Docker has on their node. Keep the bind if you mean those"
	}
	return `To ship the logs of tasks, set "logging: {driver: ...}" to syslog, journald, fluentd or gelf`
}
