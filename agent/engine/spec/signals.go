package spec

import (
	"strconv"
	"strings"
	"syscall"

	"skein/runtime/errkind"

	"golang.org/x/sys/unix"
)

// ParseSignal reads "TERM", "SIGTERM", "15", "RTMIN+3"; empty is 0.
func ParseSignal(s string) (syscall.Signal, error) {
	if s == "" {
		return 0, nil
	}
	if n, err := strconv.Atoi(s); err == nil {
		if n < 1 || n > 64 {
			return 0, errkind.Invalid("invalid signal: %s", s)
		}
		return syscall.Signal(n), nil
	}
	name := strings.ToUpper(s)
	if !strings.HasPrefix(name, "SIG") {
		name = "SIG" + name
	}
	if n := unix.SignalNum(name); n != 0 {
		return n, nil
	}
	if off, ok := strings.CutPrefix(name, "SIGRTMIN"); ok {
		if n, err := strconv.Atoi("0" + strings.TrimPrefix(off, "+")); err == nil && 34+n <= 64 {
			return syscall.Signal(34 + n), nil
		}
	}
	return 0, errkind.Invalid("invalid signal: %s", s)
}
