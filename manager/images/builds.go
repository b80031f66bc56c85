package images

import (
	"slices"

	"skein/manager/store"
)

// IsBuild reports whether a digest is the latest build of some name in the cluster. A plan builds under another name than its deploy.
func IsBuild(tx store.ReadTx, digest string) bool {
	return slices.ContainsFunc(tx.ImageNames(), func(name *store.ImageName) bool { return name.Digest == digest && name.How == howBuild })
}

// IsOwn reports whether a digest has a name in the cluster, because somebody has built, promoted, loaded or tagged it there.
func IsOwn(tx store.ReadTx, digest string) bool {
	return slices.ContainsFunc(tx.ImageNames(), func(name *store.ImageName) bool { return name.Digest == digest })
}
