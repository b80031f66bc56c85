package policy

import "skein/manager/store/updatestate"

// Overlap returns how many slots have both an old and a new task at once, at the beginning of an update of so many serving replicas.
// It assumes that the new tasks find room.
func Overlap(update Update, rules updatestate.Rules, replicas int) int {
	if !update.StartsFirst {
		return 0
	}
	if update.Parallelism == 0 {
		return replicas
	}

	s := situation{update, rules, Slots{Outdated: replicas, Serving: replicas, ServingOld: replicas}}
	atOnce := s.batch()
	if s.keep().All {
		atOnce = s.firstBatch()
	}
	return int(min(atOnce, uint64(replicas)))
}
