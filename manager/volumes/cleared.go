package volumes

import "skein/manager/api/volumepb"

// forgetCleared drops the binds below /tmp that a reboot of their node has removed, so that their tasks start empty. A project folder is
// data wherever it lies, and no empty directory can stand for a single file: both count as missing.
func (c *Catalog) forgetCleared(node string, cleared []*volumepb.Stamp) {
	for _, stamp := range cleared {
		cp := c.On(stamp.Name, node)
		if cp != nil && !cp.SingleFile && c.isOutsideProject(cp.Name) {
			c.forget(node, []*volumepb.Stamp{stamp})
		}
	}
}
