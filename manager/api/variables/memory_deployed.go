package variables

// IsLastOfAnySource reports whether a value is the last one that any source, of any user, has deployed under a name.
func (m Memory) IsLastOfAnySource(name Named, text string) bool {
	digest := m.digest(name, text)
	for _, source := range m.Sources {
		if had := source.Digests[name.String()]; len(had) > 0 && had[0] == digest {
			return true
		}
	}
	return false
}
