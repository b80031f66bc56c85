package route

// LevelLearnedLimits is the feature level from which proxies learn limits. An earlier leader would take such a limit for a written one,
// and test the service with fewer replicas in the middle of an overload.
const LevelLearnedLimits = 15

// MayLearnLimit reports whether the labels of a service leave its limit under overload to the proxies: no route has max-concurrency.
// A written 0 counts too, which only the labels show. It turns learning off.
func MayLearnLimit(labels map[string]string) bool {
	for key := range labels {
		if _, option := SplitLabel(key); IsLabel(key) && option == "max-concurrency" {
			return false
		}
	}
	return true
}
