package image

import (
	"context"
	"errors"
	"fmt"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// publish is Parts.Publish.
func (s *store) publish(ctx context.Context, target ocispec.Descriptor, names ...string) (digest.Digest, error) {
	records := make([]string, len(names))
	for i, n := range names {
		named, err := parseRef(n)
		if err != nil {
			return "", err
		}
		records[i] = recordName(named)
	}
	ctx, done, err := s.lease(s.scope(ctx))
	if err != nil {
		return "", err
	}
	defer done()
	id, err := s.publishAs(ctx, target, records)
	if err != nil {
		return "", fmt.Errorf("store image %s: %w", target.Digest, diskError(s.root, err))
	}
	return id, nil
}

func (s *store) publishAs(ctx context.Context, target ocispec.Descriptor, records []string) (digest.Digest, error) {
	d, err := adopt(ctx, s, target, nil, nil)
	if err != nil {
		return "", err
	}
	if len(records) == 0 {
		s.names.Lock()
		defer s.names.Unlock()
		return d.configD.Digest, s.keepDangling(ctx, "", target)
	}
	var errs []error
	for _, r := range records {
		errs = append(errs, s.name(ctx, r, target))
	}
	return d.configD.Digest, errors.Join(errs...)
}
