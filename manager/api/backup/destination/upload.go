package destination

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	maxParts     = 10_000
	abortTimeout = time.Minute
)

// upload sends content in parts, each of which the library repeats when it fails. Its own PutObject does not do that for Google Cloud Storage.
func (c *client) upload(ctx context.Context, bucket, key string, content io.Reader) (sizeBytes int64, err error) {
	core := minio.Core{Client: c.Client}
	id, err := core.NewMultipartUpload(ctx, bucket, key, minio.PutObjectOptions{ContentType: "application/octet-stream"})
	if err != nil {
		return 0, c.explain(err)
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
			defer cancel()
			_ = core.AbortMultipartUpload(ctx, bucket, key, id) // the first error is the cause
		}
	}()
	var parts []minio.CompletePart
	buffer := bytes.NewBuffer(make([]byte, 0, partSize+bytes.MinRead))
	for n := partSize; n == partSize; sizeBytes += n {
		buffer.Reset()
		// Unlike io.ReadFull, this distinguishes the end from the io.ErrUnexpectedEOF of a connection that was cut.
		if n, err = buffer.ReadFrom(io.LimitReader(content, partSize)); err != nil {
			return 0, err
		}
		if n == 0 && len(parts) > 0 {
			break
		}
		if len(parts) == maxParts {
			return 0, fmt.Errorf("it has more than %d bytes, which is the limit of an object: save it to a directory", sizeBytes)
		}
		sum := md5.Sum(buffer.Bytes()) // services that know no newer checksums know MD5, and buckets with object lock want one
		part, err := core.PutObjectPart(ctx, bucket, key, id, len(parts)+1, bytes.NewReader(buffer.Bytes()), n, minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:])})
		if err != nil {
			return 0, c.explain(err)
		}
		parts = append(parts, minio.CompletePart{PartNumber: len(parts) + 1, ETag: part.ETag})
	}
	_, err = core.CompleteMultipartUpload(ctx, bucket, key, id, parts, minio.PutObjectOptions{})
	return sizeBytes, c.explain(err)
}
