package images

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/containerd/errdefs"

	"skein/runtime/image"
)

// DamagedSuffix is between the name of the image store's directory and the time at which it was put aside.
const DamagedSuffix = ".damaged-"

// OpenStore opens the image store. A damaged one is put aside with the files of its containers and a new one begun: images can be pulled again,
// while a node that stays down takes everything with it. Containers that run are not touched: their files are mounted.
func OpenStore(cfg image.Config, buildDir string, log *slog.Logger) (image.Store, error) {
	images, err := image.Open(cfg)
	if !errdefs.IsDataLoss(err) {
		return images, err
	}
	aside := cfg.Root + DamagedSuffix + time.Now().UTC().Format("20060102T150405Z")
	log.Error("the image store is damaged: beginning a new one", "reason", err, "kept", aside)
	if rerr := os.Rename(cfg.Root, aside); rerr != nil {
		return nil, errors.Join(err, rerr)
	}
	if err := os.RemoveAll(buildDir); err != nil { // records of layers that the new store does not have
		return nil, err
	}
	return image.Open(cfg)
}

// DamagedStores are warnings about image stores that were put aside.
func DamagedStores(root string) (out []string) {
	dirs, _ := filepath.Glob(root + DamagedSuffix + "*")
	for _, d := range dirs {
		out = append(out, fmt.Sprintf("WARNING: the image store was damaged and has been replaced: pull or build missing images again. "+
			"Stopped containers have their own files in %s/o/snapshots; delete the directory when you need nothing of it", d))
	}
	return out
}
