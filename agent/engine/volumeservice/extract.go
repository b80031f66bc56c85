package volumeservice

import (
	"context"
	"errors"
	"io"
	"math"

	"github.com/klauspost/compress/zstd"

	"skein/runtime/errkind"
	"skein/runtime/layer"
)

// extract unpacks the archive of a volume, so that its files are in the directory volumeData below the empty directory dir.
func extract(ctx context.Context, dir string, r io.Reader) error {
	z, err := zstd.NewReader(r)
	if err != nil {
		return err
	}
	defer z.Close()
	_, err = layer.Apply(ctx, dir, z, layer.Options{MaxEntries: math.MaxInt64, MaxBytes: math.MaxInt64, Holes: true})
	if errors.Is(err, zstd.ErrMagicMismatch) {
		return errkind.Invalid("the input is not a volume backup")
	}
	return err
}
