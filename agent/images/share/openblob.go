package share

import (
	"context"
	"fmt"
	"io"

	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
)

// OpenBlob opens a blob that another node has, for this node's registry. A blob whose bytes are others than its digest says ends with an error in
// place of io.EOF. Only managers get any blob; a worker is refused, and a blob that no node has is not found.
func (s *Share) OpenBlob(ctx context.Context, blob digest.Digest) (io.ReadCloser, error) {
	cluster, _ := s.joined()
	if cluster == nil {
		return nil, fmt.Errorf("blob %s: %w", blob, errdefs.ErrNotFound)
	}
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	node, client, err := cluster.Images(asking)
	if err != nil {
		return nil, err
	}
	// It is asked for as an image of its own; the registry of a name is not to be asked for it.
	reply, err := client.FindContent(asking, &api.FindContentRequest{NodeId: node, Image: blob.String(), Digest: blob.String(), UpstreamFailed: true})
	if err != nil {
		return nil, api.FromGRPC(err)
	}
	for _, src := range reply.Sources {
		body, err := s.open(ctx, src.Addr, blob, blob, 0)
		if err == nil {
			return &verified{ReadCloser: body, want: blob, sum: blob.Algorithm().Digester()}, nil
		}
		s.log.Info("a node did not open a blob; trying another", "node", src.NodeId, "blob", blob, "err", err)
	}
	return nil, fmt.Errorf("blob %s: no node of the cluster that can be reached has it: %w", blob, errdefs.ErrNotFound)
}

// verified checks a blob while it is read.
type verified struct {
	io.ReadCloser
	want digest.Digest
	sum  digest.Digester
}

func (v *verified) Read(p []byte) (int, error) {
	n, err := v.ReadCloser.Read(p)
	_, _ = v.sum.Hash().Write(p[:n]) // never fails
	if err == io.EOF && v.sum.Digest() != v.want {
		return n, fmt.Errorf("blob %s: %w: %w", v.want, errWrong, errdefs.ErrDataLoss)
	}
	return n, err
}
