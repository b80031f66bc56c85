package verbs

import (
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestOversizedPolicyIsNotReadToItsEnd(t *testing.T) {
	input := &io.LimitedReader{R: rand.NewChaCha8([32]byte{}), N: 65 << 20}
	cmd := &cobra.Command{}
	cmd.SetIn(input)

	_, err := readPolicy(cmd, "-")
	if err == nil || !strings.Contains(err.Error(), "64 MiB") || input.N == 0 {
		t.Errorf("got %v, with %d bytes unread", err, input.N)
	}
}
