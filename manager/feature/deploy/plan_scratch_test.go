package deploy

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func TestPlanAdvisesToFreeOnlyServicesWithScratchFolders(t *testing.T) {
	mounting := func(m mount.Mount) option {
		return func(s *project.Service) {
			container := s.Spec.TaskTemplate.ContainerSpec
			container.Mounts = append(container.Mounts, m)
		}
	}
	folder := func(source, target string) option {
		return mounting(mount.Mount{Type: mount.TypeBind, Source: source, Target: target})
	}
	anonymous := func(target string) option { return mounting(mount.Mount{Type: mount.TypeVolume, Target: target}) }
	web := func(options ...option) project.Service { return app("web", "v1", append(options, readAsCompose)...) }
	logs := folder("/app/logs", "/out")
	readsLogs := mounting(mount.Mount{Type: mount.TypeBind, Source: "/app/logs", Target: "/in", ReadOnly: true})

	for _, test := range []struct {
		name    string
		project project.Project
		advised bool
	}{
		{"by its name", shop(web(logs)), true},
		{"by its target", shop(web(folder("/app/files", "/var/log/nginx"))), true},
		{"three replicas", shop(web(logs, replicas(3))), true},
		{"beside a cache", shop(web(logs, anonymous("/app/node_modules"))), true},
		{"beside uploads", shop(web(logs, folder("/app/files", "/uploads"))), false},
		{"beside a named volume", shop(web(withVolume("data"), logs)), false},
		{"beside an anonymous volume", shop(web(logs, anonymous("/data"))), false},
		{"of a database", shop(app("db", "mysql", logs, readAsCompose)), false},
		{"read by a log shipper", shop(web(logs), app("shipper", "v1", readsLogs, readAsCompose)), false},
		{"outside the project", shop(web(folder("/srv/logs", "/out"))), false},
		{"freed already", shop(web(logs, with(`"Labels":{"skein.volume.home":"off"}`))), false},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				test.project.Binds = []project.Bind{found("/app/logs"), found("/app/files")}

				planned := c.plan(test.project).Volumes

				advised := slices.ContainsFunc(planned, func(v volume.Planned) bool { return v.Note == volume.NoteOnScratchFolder })
				if advised != test.advised {
					c.Errorf("advised: %v, want %v, in %+v", advised, test.advised, planned)
				}
			})
		})
	}
}
