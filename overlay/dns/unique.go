package dns

import "slices"

// Unique drops names that were listed before: a service may be its own alias, a container have its host name as its name.
func Unique(names []string) []string {
	for i, n := range names {
		if slices.Contains(names[:i], n) {
			out := slices.Clone(names[:i])
			for _, n := range names[i:] {
				if !slices.Contains(out, n) {
					out = append(out, n)
				}
			}
			return out
		}
	}
	return names
}
