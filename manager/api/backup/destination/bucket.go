package destination

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/minio/minio-go/v7"

	"skein/manager/api/backup"
)

// Scheme begins the names of buckets' objects.
const Scheme = "s3://"

// partSize is what an upload holds in memory, so that a part can be sent again. An object has 10,000 parts at most, which some services want to be
// of one size. Tests have smaller ones.
var partSize int64 = 64 << 20

// Bucket is the objects of a bucket whose keys begin with a prefix.
type Bucket struct {
	bucket, prefix string
	account        backup.Account
	meter          func(io.Reader) io.Reader
}

// With returns the bucket with an account of its own, in place of that of the environment.
func (b Bucket) With(a backup.Account) Bucket {
	b.account = a
	return b
}

// Metered returns the bucket with each request's body read through meter, also when the request is repeated. That is where bytes leave the
// machine: Save reads its content a whole part ahead.
func (b Bucket) Metered(meter func(body io.Reader) io.Reader) Bucket {
	b.meter = meter
	return b
}

// ParseBucket splits s3://BUCKET/KEY at the key's last slash. No name: it is a prefix.
func ParseBucket(url string) (b Bucket, name string, err error) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(url, Scheme), "/")
	if bucket == "" {
		return b, "", fmt.Errorf("%q names no bucket: want s3://BUCKET/KEY, or s3://BUCKET/PREFIX/", url)
	}
	i := strings.LastIndexByte(key, '/') + 1
	return Bucket{bucket: bucket, prefix: key[:i]}, key[i:], nil
}

// Path is how a user names an object.
func (b Bucket) Path(name string) string { return Scheme + b.bucket + "/" + b.prefix + name }

// Save uploads an object of any length, in place of one that has the name, and returns its size in bytes.
func (b Bucket) Save(ctx context.Context, name string, content io.Reader) (int64, error) {
	c, err := b.connect()
	if err != nil {
		return 0, fmt.Errorf("save %s: %w", b.Path(name), err)
	}
	size, err := c.upload(ctx, b.bucket, b.prefix+name, content)
	if err != nil {
		return 0, fmt.Errorf("save %s: %w", b.Path(name), err)
	}
	return size, nil
}

// Open downloads an object.
func (b Bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	c, err := b.connect()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", b.Path(name), err)
	}
	d := &download{ctx: ctx, path: b.Path(name)}
	d.request = func(opts minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, error) {
		body, info, _, err := minio.Core{Client: c.Client}.GetObject(ctx, b.bucket, b.prefix+name, opts)
		if err != nil {
			return nil, info, fmt.Errorf("read %s: %w", d.path, c.explain(err))
		}
		return body, info, nil
	}
	if err := d.begin(); err != nil {
		return nil, err
	}
	return d, nil
}

// List leaves out the objects that have another slash in their names.
func (b Bucket) List(ctx context.Context, prefix string) ([]File, error) {
	c, err := b.connect()
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", b.Path(""), err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing where this returns early
	var files []File
	for o := range c.ListObjectsIter(ctx, b.bucket, minio.ListObjectsOptions{Prefix: b.prefix + prefix}) {
		if o.Err != nil {
			return nil, fmt.Errorf("list %s: %w", b.Path(""), c.explain(o.Err))
		}
		if name := strings.TrimPrefix(o.Key, b.prefix); name != "" && !strings.Contains(name, "/") {
			files = append(files, File{name, o.Size})
		}
	}
	return files, nil
}

// Remove deletes an object.
func (b Bucket) Remove(ctx context.Context, name string) error {
	c, err := b.connect()
	if err == nil {
		err = c.explain(c.RemoveObject(ctx, b.bucket, b.prefix+name, minio.RemoveObjectOptions{}))
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", b.Path(name), err)
	}
	return nil
}
