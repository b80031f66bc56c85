package setting

// Subject names the setting for a person, such as "backup schedule of volume shop_db".
func (m Match) Subject() string {
	title, owner := m.Title, m.Item
	if m.Section == routes {
		owner = m.Route
	}
	if m.Setting == RouteResponseHeader.Setting {
		title += " " + m.Item
	}

	if owner == "" {
		return title
	}
	return title + " of " + m.Section.ItemNoun + " " + owner
}

// Show returns a value as a plan prints it. An empty one stands for a label that is absent.
func (s *Setting) Show(value string) string {
	switch {
	case value == "" && s.MayInherit:
		return "(not set)"
	case value == "" && s.Default != "":
		return s.Default + " (default)"
	case value == "":
		return "(none)"
	case s.Secret && value != off:
		return "(hidden)"
	}
	return value
}
