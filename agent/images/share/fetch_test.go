package share

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/containerd/v2/plugins/content/local"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"google.golang.org/grpc"

	"skein/manager/api"
)

// nodes are others that have a blob: what each sends, by its address, from an offset on. It is their leader, too.
type nodes struct {
	api.ImagesClient
	send     map[string]func(w io.Writer, offset int64)
	arriving bool
	wg       sync.WaitGroup
}

func (n *nodes) Images(context.Context) (string, api.ImagesClient, error) { return "me", n, nil }

func (n *nodes) FindContent(_ context.Context, r *api.FindContentRequest, _ ...grpc.CallOption) (*api.FindContentReply, error) {
	out := &api.FindContentReply{}
	for _, addr := range []string{"first:1", "second:1"} {
		if n.send[addr] != nil && !slices.Contains(r.Failed, addr) {
			out.Sources = append(out.Sources, &api.ContentSource{NodeId: addr, Addr: addr, Arriving: n.arriving})
		}
	}
	out.Upstream = len(out.Sources) == 0 && !r.UpstreamFailed
	return out, nil
}

func (n *nodes) Dial(_ context.Context, _, addr string) (net.Conn, error) {
	mine, theirs := net.Pipe()
	n.wg.Go(func() {
		defer theirs.Close()
		r, err := http.ReadRequest(bufio.NewReader(theirs))
		if err != nil {
			return
		}
		offset, _ := strconv.ParseInt(r.Header.Get(offsetHeader), 10, 64)
		_, _ = io.WriteString(theirs, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n")
		n.send[addr](theirs, offset)
	})
	return mine, nil
}

// TestSlowNode: a node that has a blob and trickles is left for the next; one that gets the blob itself is as slow as its source.
func TestSlowNode(t *testing.T) {
	blob := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	trickle := func(w io.Writer, offset int64) {
		for ; offset < int64(len(blob)); offset += 1 << 10 {
			time.Sleep(time.Second)
			if _, err := w.Write(blob[offset : offset+1<<10]); err != nil {
				return
			}
		}
	}
	quick := func(w io.Writer, offset int64) { _, _ = w.Write(blob[offset:]) }
	for _, c := range []struct {
		name     string
		arriving bool
		most     time.Duration
		least    time.Duration
	}{
		{"has it", false, 20 * time.Second, 10 * time.Second},
		{"gets it", true, 20 * time.Minute, 15 * time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				store, err := local.NewStore(dir)
				if err != nil {
					t.Fatal(err)
				}
				others := &nodes{send: map[string]func(io.Writer, int64){"first:1": trickle, "second:1": quick}, arriving: c.arriving}
				s := New(others, nil)
				s.SetContent(Content{Store: store, Context: func(ctx context.Context) context.Context { return ctx }})
				d := ocispec.Descriptor{Digest: digest.FromBytes(blob), Size: int64(len(blob))}
				began := time.Now()
				err = s.Fetch(t.Context(), d.Digest, d, nil, func(func(int64)) error { return errors.New("the registry is down") })
				if took := time.Since(began); err != nil || took > c.most || took < c.least {
					t.Errorf("fetched after %v: %v; want %v to %v", took, err, c.least, c.most)
				}
				if got, err := content.ReadBlob(t.Context(), store, d); err != nil || !bytes.Equal(got, blob) {
					t.Errorf("%d bytes are here: %v", len(got), err)
				}
				s.client.CloseIdleConnections()
				others.wg.Wait()
			})
		})
	}
}
