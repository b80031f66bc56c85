package program

import (
	"context"
	"errors"
	"testing"
)

func TestExitCodes(t *testing.T) {
	failed := errors.New("no cluster")
	for _, c := range []struct {
		broken int
		err    error
		want   int
	}{{0, nil, 0}, {3, nil, 1}, {0, failed, 2}, {3, failed, 2}} {
		f := func(context.Context, []string) (int, error) { return c.broken, c.err }
		if got := Run("test", f, nil); got != c.want {
			t.Errorf("%d broken, error %v: exit code %d, want %d", c.broken, c.err, got, c.want)
		}
	}
}
