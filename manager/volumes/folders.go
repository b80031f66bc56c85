package volumes

import (
	"skein/manager/api"
	"skein/manager/store"
)

// folders has a document for each path that a deploy has bound as a writable folder of its project. Like the data, it outlives its stack.
const folders store.Collection[folder] = "volume-folders"

type folder struct{ Path, Stack string }

// RecordFolder returns the change that makes a path of the nodes a volume of a stack.
func RecordFolder(stack, path string) *api.Change {
	return folders.Put(prefixOf(path), folder{Path: path, Stack: stack})
}

// IsFolder reports whether a name is the path of a project folder. Any other bind is its owner's business.
func (c *Catalog) IsFolder(name string) bool {
	return c.tx.Document(folders.ID(prefixOf(name))) != nil
}
