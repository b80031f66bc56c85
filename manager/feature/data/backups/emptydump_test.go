package backups

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"
	"testing/iotest"

	"skein/test/lib/skip"
)

func TestCompressedDumps(t *testing.T) {
	for _, test := range []struct{ name, format string }{
		{name: "gzip", format: "gzip"},
		{name: "gzip -9 --rsyncable", format: "gzip"},
		{name: "zstd", format: "zstd"},
		{name: "zstd -19 --no-check", format: "zstd"},
		{name: "bzip2", format: "bzip2"},
		{name: "bzip2 -1", format: "bzip2"},
		{name: "xz", format: "xz"},
		{name: "xz -T2 --check=sha256", format: "xz"},
		{name: "lz4", format: "lz4"},
		{name: "lz4 --no-frame-crc", format: "lz4"},
	} {
		t.Run(test.name, func(t *testing.T) {
			words := strings.Fields(test.name)
			skip.WithoutProgram(t, words[0])
			compressed := func(content string) []byte {
				cmd := exec.CommandContext(t.Context(), words[0], append(words[1:], "-c")...)
				cmd.Stdin = strings.NewReader(content)
				stream, err := cmd.Output()
				if err != nil {
					t.Fatal(err)
				}
				return stream
			}

			var saved bytes.Buffer
			err := copyDump(&saved, bytes.NewReader(compressed("")), []string{"sh"})
			if err == nil || !strings.Contains(err.Error(), "an empty "+test.format+" stream") || saved.Len() > 0 {
				t.Errorf("an empty stream: saved %d bytes, with the error %v", saved.Len(), err)
			}

			wantCopied(t, compressed("x"))
			wantCopied(t, append(compressed(""), compressed("x")...))
		})
	}
}

func TestPlainDumps(t *testing.T) {
	for _, size := range []int{1, 2, 3, 4, 32, maxEmptyStream - 1, maxEmptyStream, 100_000} {
		wantCopied(t, bytes.Repeat([]byte("x"), size))
	}

	if err := copyDump(io.Discard, strings.NewReader(""), []string{"sh"}); err == nil {
		t.Error("no output counts as a dump")
	}

	failure := errors.New("exit code 1")
	for _, size := range []int{0, 1, 100_000} {
		output := io.MultiReader(bytes.NewReader(make([]byte, size)), iotest.ErrReader(failure))
		if err := copyDump(io.Discard, output, []string{"sh"}); !errors.Is(err, failure) {
			t.Errorf("a command that fails after %d bytes: %v", size, err)
		}
	}
}

func wantCopied(t *testing.T, output []byte) {
	t.Helper()
	var saved bytes.Buffer
	if err := copyDump(&saved, bytes.NewReader(output), []string{"sh"}); err != nil || !bytes.Equal(saved.Bytes(), output) {
		t.Errorf("saved %d of the %d bytes %.40q: %v", saved.Len(), len(output), output, err)
	}
}
