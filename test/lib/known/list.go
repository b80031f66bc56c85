package known

var failures = []failure{{
	limit:     "a recovery can start a task on an old copy before it has heard of the renamed one",
	rule:      "a recovered state waits for a renamed copy that it has not heard of",
	always:    []string{"TestStorageStories/recovery-without-the-named-copy"},
	sometimes: []string{"TestStorageHistories"},
}}
