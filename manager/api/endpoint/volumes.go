package endpoint

import "time"

// VolumeMove asks for volumes to be moved to another node, and is answered with the nodes' hostnames.
type VolumeMove struct {
	Volumes  []string
	From, To string // id or hostname; From may be empty
}

// RestoreOptions are the query of a restore.
type RestoreOptions struct {
	Replace bool   // replace=1: a volume that is in the way is put aside
	Stack   string // that a new volume belongs to
}

// VolumeRestored names the volume that a restore has put aside.
type VolumeRestored struct{ Aside string }

// Listing is a directory, sorted by name.
type Listing struct {
	Entries []File
	More    bool `json:",omitempty"` // it has more than the 10,000 that are listed
}

// File is of any type.
type File struct {
	Name     string
	Mode     string // as fs.FileMode prints it: d is a directory, - a regular file, L a link
	Size     int64  // bytes
	Modified time.Time
	Target   string `json:",omitempty"` // of a link
}
