package migratehelper

import (
	"bufio"
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A round that is cut short anywhere is never confirmed.
func TestOnlyWholeRoundsAreConfirmed(t *testing.T) {
	from := t.TempDir()
	if err := os.WriteFile(filepath.Join(from, "file"), []byte("rows"), 0o600); err != nil {
		t.Fatal(err)
	}
	var round bytes.Buffer
	if err := send(t.Context(), from, t.TempDir(), bufio.NewReader(strings.NewReader("\n")), &round); err != nil {
		t.Fatal(err)
	}
	for n := 1; n <= round.Len(); n++ {
		var confirmed bytes.Buffer
		to := t.TempDir()
		err := receive(to, bufio.NewReader(bytes.NewReader(round.Bytes()[:n])), &confirmed)
		got, _ := os.ReadFile(filepath.Join(to, "file"))
		if whole := n == round.Len(); whole != (err == nil) || whole != (confirmed.Len() == 1) || whole && string(got) != "rows" {
			t.Fatalf("%d of %d bytes: %v, confirmed %d, file %q", n, round.Len(), err, confirmed.Len(), got)
		}
	}
}
