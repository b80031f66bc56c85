package deploy

import (
	"context"
	"path"

	"skein/manager/api/project"
)

const (
	dockerRoot    = "/var/lib/docker"
	dockerVolumes = dockerRoot + "/volumes"
)

// warnOfDockerRoot names the binds that look into Docker's data directory.
func (p *planner) warnOfDockerRoot(context.Context) error {
	for _, name := range keys(p.target.Services) {
		for _, m := range bindsOf(p.target.Services[name].Spec) {
			source := path.Clean(m.Source)
			if project.Within(source, dockerRoot) {
				p.noticeAbout(project.Warns, name, source+" is in Docker's data directory, where Skein itself writes nothing. "+dockerRootAdvice(source))
			}
		}
	}
	return nil
}

func dockerRootAdvice(source string) string {
	if project.Within(source, dockerVolumes) {
		return "Tasks find only the volumes that Docker has on their node. Keep the bind if you mean those"
	}
	return `To ship the logs of tasks, set "logging: {driver: ...}" to syslog, journald, fluentd or gelf`
}
