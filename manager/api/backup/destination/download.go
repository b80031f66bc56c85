package destination

import (
	"context"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"
)

// maxCuts is how often a download's connection may end without a byte in between.
const maxCuts = 5

// download reads an object, and goes on where a connection was cut. It holds the client in a function: the linker keeps all methods of a type that
// an interface leads to, here more than 1 MB.
type download struct {
	ctx     context.Context
	path    string
	request func(opts minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, error)

	body io.ReadCloser
	etag string // of the object that it began with
	size int64
	at   int64
	cuts int
}

func (d *download) begin() error {
	body, info, err := d.request(minio.GetObjectOptions{})
	d.body, d.etag, d.size = body, info.ETag, info.Size
	return err
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.body.Read(p)
	d.at += int64(n)
	if n > 0 {
		d.cuts = 0
	}
	if err == nil || err == io.EOF || d.at == d.size {
		return n, err
	}
	if d.cuts++; d.cuts > maxCuts || d.ctx.Err() != nil {
		return n, fmt.Errorf("read %s: %d of %d bytes came: %w", d.path, d.at, d.size, err)
	}
	return n, d.resume()
}

func (d *download) resume() error {
	var rest minio.GetObjectOptions
	err := rest.SetMatchETag(d.etag)
	if err == nil && d.at > 0 {
		err = rest.SetRange(d.at, 0)
	}
	if err != nil {
		return err
	}
	body, _, err := d.request(rest)
	if err != nil {
		return err
	}
	_ = d.body.Close()
	d.body = body
	return nil
}

func (d *download) Close() error { return d.body.Close() }
