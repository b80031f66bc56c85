package volumeservice

import "golang.org/x/sys/unix"

// SharesDisk reports whether the data of a volume is known to be on the file system of a path.
func (vs *Service) SharesDisk(name, path string) bool {
	_, dir, err := vs.storageOf(name).locate(name)
	if err != nil {
		return false
	}
	var data, other unix.Stat_t
	if unix.Stat(dir, &data) != nil || unix.Stat(path, &other) != nil {
		return false
	}
	return data.Dev == other.Dev
}
