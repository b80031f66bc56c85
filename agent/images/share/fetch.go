package share

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api"
	"skein/runtime/backoff"
)

const (
	askTimeout    = 10 * time.Second // for a manager, an election included
	headerTimeout = 10 * time.Second
	stallAfter    = 15 * time.Second // without a byte from a peer that gets the blob itself
	slowest       = 256 << 10        // bytes in that time from one that has the whole
	idleTimeout   = 30 * time.Second
	maxDocument   = 4 << 20 // of a blob whose size is not known: a manifest or an index
)

var (
	errBusy  = errors.New("the node sends as much as it may")
	errWrong = errors.New("the node sent other bytes than the digest says")
	errStall = errors.New("the node stopped sending, or is too slow")
	errHere  = errors.New("this node cannot store the blob") // no other source helps
)

// Fetch implements the image store's Exchange.
func (s *Share) Fetch(ctx context.Context, image digest.Digest, d ocispec.Descriptor, report func(int64), upstream func(func(int64)) error) error {
	store := s.store()
	if info, err := store.Store.Info(ctx, d.Digest); err == nil && (d.Size == 0 || info.Size == d.Size) {
		return s.claim(ctx, store, d)
	}
	a, leave := s.arrive(d.Digest)
	f := &fetch{s: s, store: store, image: image, blob: d, arrival: a, report: report, upstream: upstream}
	err := f.run(ctx)
	leave(err == nil)
	return err
}

// claim has ctx's lease keep a blob that is here already.
func (s *Share) claim(ctx context.Context, store Content, d ocispec.Descriptor) error {
	w, err := store.Store.Writer(ctx, content.WithRef(ref(d.Digest)), content.WithDescriptor(d))
	if errdefs.IsAlreadyExists(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer w.Close()
	return fmt.Errorf("blob %s went while it was asked for: %w", d.Digest, errdefs.ErrUnavailable)
}

// ref is the name of a download, the same as the image store's own, so that one goes on where the other stopped.
func ref(d digest.Digest) string { return "fetch-" + d.String() }

// fetch is the way of one blob into this node.
type fetch struct {
	s        *Share
	store    Content
	image    digest.Digest
	blob     ocispec.Descriptor
	arrival  *arrival
	report   func(int64)
	upstream func(func(int64)) error

	failed []string // nodes that did not deliver
	mixed  bool     // some of what is in the file is from peers and not verified
	last   error    // of the registry
}

// run asks the managers where to get the blob until it is here, or nobody can give it.
func (f *fetch) run(ctx context.Context) error {
	for {
		reply, err := f.ask(ctx)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil && f.last != nil:
			return f.last
		case err != nil: // no manager answers, or this node may not have the image from others: its registry decides
			f.s.log.Debug("ask the registry alone", "blob", f.blob.Digest, "err", err)
			return f.fromRegistry()
		case len(reply.Sources) > 0:
			if err := f.fromPeers(ctx, reply.Sources); err == nil || ctx.Err() != nil || errors.Is(err, errHere) {
				return err
			}
		case reply.Upstream:
			if f.last = f.fromRegistry(); f.last == nil || ctx.Err() != nil {
				return f.last
			}
			f.arrival.reset()
		case reply.WaitNanos > 0:
			if err := backoff.Sleep(ctx, time.Duration(reply.WaitNanos)); err != nil {
				return err
			}
		case f.last != nil:
			return fmt.Errorf("%w; no node of the cluster that can be reached has it either", f.last)
		default:
			return fmt.Errorf("blob %s of image %s: no node of the cluster that can be reached has it: %w", f.blob.Digest, f.image, errdefs.ErrUnavailable)
		}
	}
}

func (f *fetch) ask(ctx context.Context) (*api.FindContentReply, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	node, client, err := f.s.cluster.Images(ctx)
	if err != nil {
		return nil, err
	}
	return client.FindContent(ctx, &api.FindContentRequest{
		NodeId: node, Image: f.image.String(), Digest: f.blob.Digest.String(), Failed: f.failed, UpstreamFailed: f.last != nil,
	})
}

// fromRegistry goes on behind what peers sent. If that was wrong, the registry cannot be blamed for it, and gets another chance.
func (f *fetch) fromRegistry() error {
	report := func(n int64) {
		f.arrival.progress(n)
		if f.report != nil {
			f.report(n)
		}
	}
	err := f.upstream(report)
	if f.mixed && errdefs.IsDataLoss(err) {
		err = f.upstream(report)
	}
	f.mixed = false
	return err
}

// fromPeers takes the blob from the first of the nodes that delivers it.
func (f *fetch) fromPeers(ctx context.Context, sources []*api.ContentSource) (err error) {
	for _, src := range sources {
		err = f.take(ctx, src)
		switch {
		case err == nil, ctx.Err() != nil, errors.Is(err, errHere):
			return err
		case errors.Is(err, errBusy):
			continue // it may have room next time
		case errors.Is(err, errWrong):
			f.s.log.Warn("a node sent wrong bytes; trying another", "node", src.NodeId, "addr", src.Addr, "blob", f.blob.Digest)
		default:
			f.s.log.Info("a node did not deliver a blob; trying another", "node", src.NodeId, "addr", src.Addr, "blob", f.blob.Digest, "err", err)
		}
		f.failed = append(f.failed, src.NodeId)
	}
	if errors.Is(err, errBusy) {
		return errors.Join(err, backoff.Sleep(ctx, busyPause))
	}
	return err
}

// busyPause is before managers are asked for another source because all of them had no room.
const busyPause = 200 * time.Millisecond

// take gets the rest of the blob from one node, and checks the whole.
func (f *fetch) take(ctx context.Context, src *api.ContentSource) error {
	w, err := f.store.Store.Writer(ctx, content.WithRef(ref(f.blob.Digest)), content.WithDescriptor(f.blob))
	if errdefs.IsAlreadyExists(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errHere, err)
	}
	defer w.Close()
	st, err := w.Status()
	if err != nil {
		return fmt.Errorf("%w: %w", errHere, err)
	}
	size := st.Offset
	if w.Digest() != f.blob.Digest { // else all of it is here, by way of something else
		n, err := f.copy(ctx, w, src, st.Offset)
		size += n
		f.mixed = f.mixed || n > 0
		if err != nil {
			return err
		}
	}
	err = w.Commit(ctx, size, f.blob.Digest)
	if err == nil || errdefs.IsAlreadyExists(err) {
		return nil
	}
	w.Close()
	f.mixed = false
	f.arrival.reset()
	if e := f.store.Store.Abort(ctx, ref(f.blob.Digest)); e != nil && !errdefs.IsNotFound(e) {
		return e
	}
	if errdefs.IsFailedPrecondition(err) {
		return errWrong
	}
	return fmt.Errorf("%w: %w", errHere, err)
}

// copy appends to w what the node has behind offset, and never more than the blob's size.
func (f *fetch) copy(ctx context.Context, w io.Writer, src *api.ContentSource, offset int64) (int64, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := f.blob.Size
	if limit == 0 {
		limit = maxDocument
	}
	body, err := f.s.open(ctx, src, f.image, f.blob.Digest, offset)
	if err != nil {
		return 0, err
	}
	defer body.Close()
	least := int64(1)
	if !src.Arriving {
		least = slowest
	}
	watch := time.AfterFunc(stallAfter, func() { cancel(errStall) })
	defer watch.Stop()
	buf := make([]byte, 256<<10)
	for at, due := offset, offset+least; ; {
		n, err := body.Read(buf)
		if at+int64(n) >= due {
			watch.Reset(stallAfter)
			due = at + int64(n) + least
		}
		if at+int64(n) > limit {
			return at - offset, fmt.Errorf("the node sends more than %d bytes: %w", limit, errWrong)
		}
		if n > 0 {
			if _, e := w.Write(buf[:n]); e != nil {
				return at - offset, fmt.Errorf("%w: %w", errHere, e)
			}
			at += int64(n)
			f.arrival.progress(at)
			if f.report != nil {
				f.report(at)
			}
		}
		switch {
		case err == io.EOF && at < f.blob.Size:
			return at - offset, io.ErrUnexpectedEOF
		case err == io.EOF:
			return at - offset, nil
		case err != nil && errors.Is(context.Cause(ctx), errStall):
			return at - offset, errStall
		case err != nil:
			return at - offset, err
		}
	}
}

// open asks a node for a blob of an image from an offset on.
func (s *Share) open(ctx context.Context, src *api.ContentSource, image, blob digest.Digest, offset int64) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(context.WithValue(ctx, sourceKey{}, src), http.MethodGet, "http://"+src.NodeId+"/"+image.String()+"/"+blob.String(), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set(offsetHeader, strconv.FormatInt(offset, 10))
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusServiceUnavailable {
		return nil, errBusy
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 512)) // what there is of the reason
	return nil, fmt.Errorf("%s: %s", resp.Status, text)
}
