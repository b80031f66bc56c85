package layer

import (
	"bytes"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// The decoder is used again, so its last caller's choice must not stay.
func TestZstdChecksumIsSkippedOnlyWhenAsked(t *testing.T) {
	enc, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	packed := enc.EncodeAll([]byte("content"), nil)
	packed[len(packed)-1]++
	for i, unchecked := range []bool{true, false, true, false} {
		open := Decompress
		if unchecked {
			open = DecompressUnchecked
		}
		z, err := open(bytes.NewReader(packed))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(z); (err == nil) != unchecked {
			t.Errorf("call %d, unchecked %v: %v", i, unchecked, err)
		}
		z.Close()
	}
}
