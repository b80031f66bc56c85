package health

// LostSpread says that a service asks to be spread over the values of a label, and has no replica at some that could take one. These
// are the details of the code lost-spread.
type LostSpread struct {
	// Over is the service's preference, such as "node.labels.zone".
	Over string
	// Missing are the values to which a rebalance would move a replica.
	Missing []string
}
