// This file decides whether a deploy answers for a service, and what follows from that. DESIGN.md has the table.

package ledger

import "slices"

// Stake is what a deploy has to do with the version of a service.
type Stake int

const (
	// StakeNone: the deploy leaves the service as it is.
	StakeNone Stake = iota
	// StakeUnproven: the deploy leaves the service as it is, in a version that has yet to work.
	StakeUnproven
	// StakeInherited: the deploy leaves the service as an earlier deploy has left it when that one failed.
	StakeInherited
	// StakeOwn: the deploy writes the service.
	StakeOwn
)

// Stake returns what the record says of the step. That is never StakeUnproven: see pass.stakeIn.
func (st *Step) Stake() Stake {
	switch {
	case st.Action != "":
		return StakeOwn
	case st.Inherited:
		return StakeInherited
	}
	return StakeNone
}

// IsResponsible reports whether the deploy answers for the service: it is judged by it, and its rollback takes the service back.
func (s Stake) IsResponsible() bool { return s == StakeInherited || s == StakeOwn }

func IsResponsibleForAny(steps []*Step) bool {
	return slices.ContainsFunc(steps, func(st *Step) bool { return st.Stake().IsResponsible() })
}
