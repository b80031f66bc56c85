package share

import (
	"context"
	"fmt"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
)

// baseTimeout is short: a build of what this node or a registry has must not wait long for a leader.
const baseTimeout = 2 * time.Second

// FindBase returns the image that the managers have recorded for a base of a build, and the policy allows. It returns nil where they have none
// or cannot say, and on workers.
func (s *Share) FindBase(ctx context.Context, name string) (*api.ImageNameRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, baseTimeout)
	defer cancel()
	_, client, err := s.cluster.Images(ctx)
	if err != nil {
		return nil, nil
	}
	reply, err := client.FindBaseImage(ctx, &api.ImageNameRequest{Name: name})
	err = api.FromGRPC(err)
	if errdefs.IsFailedPrecondition(err) {
		return nil, fmt.Errorf("base %w", err)
	}
	return reply.GetName(), nil
}
