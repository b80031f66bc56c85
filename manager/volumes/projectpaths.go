package volumes

import "skein/manager/store"

// Projects has a document for each stack that has written to a path of its project, or has an unfilled bind. Like the data, it outlives its stack.
const Projects store.Collection[ProjectPaths] = "volume-projects"

// ProjectPaths says where the nodes have the paths of a stack's project, whichever checkout it is deployed from.
type ProjectPaths struct {
	// Directory is where new binds go. It is set once.
	Directory string `json:",omitempty"`
	// OnNodes has the path of each writable bind by its clean path in the project, such as "uploads", "." or "../shared".
	// Those that older versions have deployed may lie in several directories.
	OnNodes map[string]string
	// Unfilled has the clean paths of the binds at which no client has had files yet, so that they still count as new.
	Unfilled []string `json:",omitempty"`
}
