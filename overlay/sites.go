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

// candidates are the ready backends of a service. Its requests stay in this node's site while that has one.
type candidates struct {
	backends []string
	near     bool
}

func (c candidates) with(backend string, near bool) candidates {
	switch {
	case near == c.near:
		c.backends = append(c.backends, backend)
	case near:
		return candidates{[]string{backend}, true}
	}
	return c
}
