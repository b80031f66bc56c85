package volumeservice

import (
	"crypto/rand"
	"path/filepath"
	"slices"
	"strings"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Binds inside a project folder. Their files are copied and renamed with it, so only their stamps need care.

// innerLabel, followed by a path, tells the node that receives a folder of a bind inside it.
const innerLabel = "skein.volume.inner:"

func isInside(path, folder string) bool {
	return isFolder(folder) && path != folder && filepath.Clean(path) == path && isWithin(path, folder)
}

// bindsInside returns the recorded binds below a folder that exist and are no spares.
func (s folderStorage) bindsInside(folder string) (inner []string) {
	if !isFolder(folder) {
		return nil
	}

	for _, bind := range s.table.Paths() {
		if !isInside(bind, folder) || !s.Has(bind) {
			continue
		}
		_, _, isKept := volume.ParseKeptName(bind)
		v, _ := s.Get(bind) // One that cannot be read counts as data.
		if !isKept && !isSpareCopy(v) {
			inner = append(inner, bind)
		}
	}
	return inner
}

// checkInner refuses a folder with other binds in it than the managers have named. Only they know which are of the same stack.
func (s folderStorage) checkInner(folder string, agreed []*volumepb.Stamp) error {
	for _, stamp := range agreed {
		if !isInside(stamp.Name, folder) {
			return errkind.Invalid("%.200q is not inside %s", stamp.Name, folder)
		}
		// The files behind a link would not go along.
		if _, err := s.resolve(stamp.Name); err != nil {
			return err
		}
	}

	for _, bind := range s.bindsInside(folder) {
		if !slices.ContainsFunc(agreed, func(stamp *volumepb.Stamp) bool { return stamp.Name == bind }) {
			return fixedFolderError(folder, "contains the bind mount "+bind)
		}
	}
	return nil
}

// stampInner is called while the outer folder is absent or empty. So the former files never have the new stamps, and the new files never
// lack them, wherever the daemon dies.
func (vs *Service) stampInner(stamps []*volumepb.Stamp, unpacked bool) error {
	for _, stamp := range stamps {
		// The watch for writes has left with the former directory.
		vs.unwritten.MarkWritten(stamp.Name)
		if err := vs.cfg.Binds.Replace(stamp.Name, stamp.Id, stamp.Generation, unpacked); err != nil {
			return err
		}
	}
	return nil
}

// arrivingInner returns the stamps of spares for the binds that the sender of a folder has named.
func arrivingInner(folder string, labels map[string]string) (stamps []*volumepb.Stamp) {
	for label := range labels {
		if bind, isInner := strings.CutPrefix(label, innerLabel); isInner && isInside(bind, folder) {
			stamps = append(stamps, &volumepb.Stamp{Name: bind, Id: rand.Text()})
		}
	}
	return stamps
}
