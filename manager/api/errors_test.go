package api

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc/status"

	"skein/runtime/errkind"
	"skein/runtime/reason"
)

func TestReasonsCrossTheWire(t *testing.T) {
	refused := reason.ImageRefused.About("web:1")
	for _, c := range []struct {
		name string
		sent error
		want reason.Reason
	}{
		{"with fields", ToGRPC(fmt.Errorf("create: %w", refused.Mark(errkind.Denied("any words")))), refused},
		{"passed on", ToGRPC(fmt.Errorf("leader: %w", ToGRPC(refused.Mark(errkind.Denied("any words"))))), refused},
		{"an errno", ToGRPC(errkind.Denied("write: %w", syscall.ENOSPC)), reason.Reason{Code: reason.DiskFull}},
		{"joined with another error", ToGRPC(errors.Join(reason.PauseLimit.Mark(errkind.Denied("any words")), nil)), reason.Reason{Code: reason.PauseLimit}},
		{"the text is not read", ToGRPC(errkind.Denied("service no leader")), reason.Reason{Code: reason.Other}},
	} {
		got := FromGRPC(c.sent)
		if reason.Of(got) != c.want || got.Error() != status.Convert(c.sent).Message() {
			t.Errorf("%s: got %q with %+v, want %+v", c.name, got, reason.Of(got), c.want)
		}
		if c.name != "passed on" && !errdefs.IsPermissionDenied(got) {
			t.Errorf("%s: the kind is lost", c.name)
		}
	}
}
