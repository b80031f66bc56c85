package overlay

// neighbours are the nodes of this node's site, itself included; nil if it has no site.
func (c *Config) neighbours() map[uint32]bool {
	if c.Self.Site == "" {
		return nil
	}
	near := map[uint32]bool{c.Self.Index: true}
	for _, p := range c.Peers {
		near[p.Index] = p.Site == c.Self.Site
	}
	return near
}
