package inspect

// TaskOf reports whether there is such a container, and returns its task, "" for a standalone one. Labels could say anything.
func (in *Inspector) TaskOf(ref string) (task string, ok bool) {
	c, err := in.cfg.Containers.Find(ref)
	if err != nil {
		return "", false
	}
	return c.Record().Task, true
}

// NameOf returns the name of a container, "" if this node has none.
func (in *Inspector) NameOf(ref string) string {
	c, err := in.cfg.Containers.Find(ref)
	if err != nil {
		return ""
	}
	return c.Record().Name
}
