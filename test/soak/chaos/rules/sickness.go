package rules

import "syscall"

// These signals change how one task of the web service answers. It goes on accepting connections.
const (
	BecomeSlow    = syscall.SIGUSR1 // It answers one request a second, and the others queue up.
	BecomeHanging = syscall.SIGUSR2 // It answers none.
	BecomeFailing = syscall.SIGHUP  // It answers all with the status 500.
	BecomeWell    = syscall.SIGWINCH
)
