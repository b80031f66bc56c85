package proxy

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"skein/agent/proxy/spool"
)

// This file reads a whole body before a task is chosen. With "buffer-uploads: on", a body that cannot be stored is refused.

const (
	// firstBufferBytes is small because any number of clients can begin an upload.
	firstBufferBytes = 4 << 10
	// Clients decide how often an upload is refused, and must not fill the log.
	uploadWarningEvery = time.Minute
)

var errNotBuffered = &refusal{http.StatusServiceUnavailable, "the upload cannot be stored now: try again in a moment"}

// uploads are the buffered bodies of a node.
type uploads struct {
	*spool.Spool
	// byDefault has limits of its own, or idle headers could reserve the room of routes with "buffer-uploads: on".
	byDefault *spool.Spool

	// When each was last logged. They are apart so that a lack of room hides no broken disk.
	noRoomLogged, diskErrorLogged atomic.Pointer[time.Time]
}

// newSpool takes at most maxFiles descriptors.
func newSpool(cfg Config, maxFiles int) *spool.Spool {
	return spool.New(spool.Config{
		Dir:     cfg.UploadDir,
		Reserve: cfg.DiskReserve,
		Memory:  spool.MaxMemory,
		Disk:    spool.MaxDisk,
		Files:   int64(min(spool.MaxFiles, maxFiles)),
	})
}

// bufferUpload gives the request a stored body, if its route or the default asks for that. An upgrade never has a body.
func (x *exchange) bufferUpload(out *http.Request) error {
	switch {
	case x.body == nil || x.grpc:
	case x.to.BufferUploads:
		return x.bufferOrRefuse(out)
	case suitsBuffering(x.in, &x.to.Route):
		if err := x.bufferByDefault(); err != nil {
			return x.refuseUpload(err)
		}
	}
	return nil
}

func (x *exchange) bufferOrRefuse(out *http.Request) error {
	if err := x.receiveUpload(); err != nil {
		return x.refuseUpload(err)
	}

	out.ContentLength = x.buffered.Size()
	out.TransferEncoding = nil
	out.Header.Set("Content-Length", strconv.FormatInt(out.ContentLength, 10))
	out.Header.Del("Expect") // the server has sent 100 at the first read

	if out.ContentLength == 0 && len(x.in.Trailer) == 0 { // to net/http, a body of length 0 has an unknown one
		out.Body = nil
		x.body = nil
		x.response.upload = nil
		return nil
	}
	x.replayBody(storedBody{Body: x.buffered, proxy: x.proxy, service: x.to.service})
	return nil
}

func (x *exchange) replayBody(whole io.ReadCloser) {
	x.response.upload = nil // the client's connection can be kept, however little the task reads
	x.body.replay(whole)
}

func (x *exchange) receiveUpload() (err error) {
	x.buffered, err = x.proxy.uploads.Begin(x.to.service.record.ServiceId, x.in.ContentLength)
	if err != nil {
		return err
	}

	_, err = io.CopyBuffer(x.buffered, io.LimitReader(x.body, spool.SmallBody+1), make([]byte, firstBufferBytes))
	if err != nil || x.body.arrived() {
		return err
	}

	// The body has a file by now, so the limit of files also bounds these buffers.
	buffer := buffers.Get()
	defer buffers.Put(buffer)
	_, err = io.CopyBuffer(x.buffered, x.body, buffer)
	return err
}

// refuseUpload counts the client's faults for no revision. The node's are not counted for the service, or they could fail its deploy.
func (x *exchange) refuseUpload(err error) *refusal {
	fault := x.body.fault()
	if fault == errNotBuffered {
		return fault
	}
	if errors.Is(err, spool.ErrTooLarge) {
		fault = errBodySize
	}
	if fault != nil {
		x.count(0, time.Now(), fault.status)
		return fault
	}

	x.proxy.warnOfUpload(x.to.service, err)
	return errNotBuffered
}

func (p *Proxy) warnOfUpload(s *service, err error) {
	logged := &p.uploads.diskErrorLogged
	if errors.Is(err, spool.ErrNoRoom) {
		logged = &p.uploads.noRoomLogged
	}

	last := logged.Load()
	isDue := last == nil || time.Since(*last) >= uploadWarningEvery
	if isDue && logged.CompareAndSwap(last, new(time.Now())) {
		p.cfg.Logger.Warn("cannot buffer an upload", "service", s.record.Name, "err", err)
	}
}

// storedBody logs why a body cannot be read back.
type storedBody struct {
	*spool.Body
	proxy   *Proxy
	service *service
}

// Read implements io.Reader.
func (b storedBody) Read(p []byte) (int, error) {
	n, err := b.Body.Read(p)
	if err != nil && err != io.EOF && !errors.Is(err, os.ErrClosed) {
		b.proxy.warnOfUpload(b.service, err)
	}
	return n, err
}
