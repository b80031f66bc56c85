package dbservers

import (
	"cmp"
	"fmt"
	"path"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
)

// HandOverWarning is for a service without replicas whose files another server has taken over, and otherwise "". Plans tell how to scale
// such a service up again, and scaling refuses nothing.
func HandOverWarning(stopped *swarm.ServiceSpec, running []Server) string {
	files, found := FilesOf(stopped.TaskTemplate.ContainerSpec)
	storage := volume.StorageOf(files.Mount)
	if !found || storage.ReadOnly {
		return ""
	}

	directory := path.Join(cmp.Or(storage.Path, storage.Name), files.Subpath)
	for _, other := range running {
		if other.service != stopped.Name && other.product == files.Product && other.directory == directory {
			return fmt.Sprintf("do not start service %s while %s runs %s on %s: two servers on the same files lose data",
				stopped.Name, other.service, other.product, other.place())
		}
	}
	return ""
}
