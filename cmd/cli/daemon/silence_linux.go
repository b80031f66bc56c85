package daemon

import (
	"time"

	"golang.org/x/sys/unix"
)

func setRetransmitLimit(fd uintptr, limit time.Duration) error {
	return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
}
