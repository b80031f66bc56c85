package image

import (
	"strings"
	"testing"
)

func TestTheNumbersOfARefusedLoadAddUp(t *testing.T) {
	const mib = 1 << 20

	for _, test := range []struct {
		name   string
		needed int64
		want   string
	}{
		{name: "before a write", needed: 60 * mib, want: "70MiB free, the new data needs 60MiB, and 100MiB must stay free for running apps: free at least 90MiB more"},
		{name: "during a write", want: "70MiB free, and 100MiB must stay free for running apps: free at least 30MiB more"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if err := errNoRoom("/images", 70*mib, 100*mib, test.needed); !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %q, want %q in it", err, test.want)
			}
		})
	}
}
