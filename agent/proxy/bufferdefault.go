package proxy

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"

	"skein/agent/proxy/spool"
	"skein/manager/api/route"
)

// This file buffers uploads on routes that do not set buffer-uploads. Nobody has asked for it there, so the node refuses no upload
// for its sake: what it cannot store, it streams.

const largestDefaultUpload = 100 << 20

// streamingHeaders mark a client that waits for the app's consent, or one that resumes with what the app has got of a broken upload.
var streamingHeaders = []string{"Expect", "Upload-Offset", "Upload-Complete", "Tus-Resumable", "Content-Range"}

// streamingTypes begin the content types of gRPC, gRPC-Web and Connect's streams.
var streamingTypes = []string{"application/grpc", "application/connect+"}

// suitsBuffering decides by the header alone. An upgrade has no body, and an app that speaks h2c may respond while it reads.
func suitsBuffering(r *http.Request, to *route.Route) bool {
	if to.StreamUploads || to.H2C || r.ContentLength <= 0 || r.ContentLength > largestDefaultUpload {
		return false
	}

	for _, name := range streamingHeaders {
		if r.Header[name] != nil {
			return false
		}
	}

	contentType := r.Header.Get("Content-Type")
	for _, prefix := range streamingTypes {
		if strings.HasPrefix(contentType, prefix) {
			return false
		}
	}
	return true
}

// bufferByDefault fails only by a fault of the body.
func (x *exchange) bufferByDefault() error {
	if x.in.ContentLength < firstBufferBytes {
		return x.bufferTiny()
	}

	stored, err := x.proxy.uploads.byDefault.Reserve(x.to.service.record.ServiceId, x.in.ContentLength)
	if err != nil {
		x.warnOfDiskError(err)
		return nil
	}
	x.buffered = stored

	unstored, err := x.receiveReserved()
	if err != nil {
		return err
	}

	beginning := storedBody{Body: stored, proxy: x.proxy, service: x.to.service}
	if len(unstored) == 0 && x.body.arrived() {
		x.replayBody(beginning)
		return nil
	}

	received := io.MultiReader(beginning, bytes.NewReader(unstored))
	if x.body.arrived() {
		x.replayBody(io.NopCloser(received))
	} else {
		x.body.resume(received)
	}
	return nil
}

// receiveReserved reads to the end of the body, or until the spool takes no more. It then returns the bytes that the spool has refused.
func (x *exchange) receiveReserved() (unstored []byte, err error) {
	buffer := buffers.Get()
	defer buffers.Put(buffer)

	for {
		n, readErr := x.body.Read(buffer)
		if readErr != nil && readErr != io.EOF {
			return nil, readErr
		}

		if _, err := x.buffered.Write(buffer[:n]); err != nil {
			x.warnOfDiskError(err)
			return bytes.Clone(buffer[:n]), nil
		}
		if readErr == io.EOF {
			return nil, nil
		}
	}
}

// bufferTiny needs no spool: the body is smaller than the buffers that its connection has anyway.
func (x *exchange) bufferTiny() error {
	// With one more byte, there is room for the read that finds the end. The server lets no body exceed its length.
	data := make([]byte, x.in.ContentLength+1)
	n, err := io.ReadFull(x.body, data)
	if !x.body.arrived() {
		return err
	}

	body := &tinyBody{}
	body.Reset(data[:n])
	x.replayBody(body)
	return nil
}

// tinyBody is a whole body in memory.
type tinyBody struct{ bytes.Reader }

// Read returns io.EOF with the last bytes, as the server does.
func (b *tinyBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if b.Len() == 0 {
		return n, io.EOF
	}
	return n, err
}

// Close implements io.Closer.
func (*tinyBody) Close() error { return nil }

// warnOfDiskError is silent about a lack of room, which leaves the operator nothing to do.
func (x *exchange) warnOfDiskError(err error) {
	if !errors.Is(err, spool.ErrNoRoom) && !errors.Is(err, spool.ErrInMemory) {
		x.proxy.warnOfUpload(x.to.service, err)
	}
}
