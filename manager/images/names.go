package images

import (
	"context"

	"github.com/distribution/reference"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// SetImageName records what a person named on a node. A worker's word never replaces a name that was given on a manager.
func (s *Server) SetImageName(ctx context.Context, r *api.SetImageNameRequest) (*api.SetImageNameReply, error) {
	rec := proto.Clone(r.GetName()).(*api.ImageNameRecord)
	name, err := fullName(rec.GetName())
	if err != nil {
		return nil, err
	}
	rec.Name, rec.NodeId, rec.Meta = name, r.NodeId, nil
	var kept *api.ImageNameRecord
	err = s.write(ctx, func(tx store.WriteTx) error {
		n := tx.Node(r.NodeId)
		if n == nil {
			return errkind.NotFound("node %s not found", r.NodeId)
		}
		rec.ByManager = n.Role == api.RoleManager
		old := tx.ImageName(name)
		if old.GetByManager() && !rec.ByManager {
			kept = old
			return nil
		}
		if old.GetDigest() != rec.Digest || old.GetByManager() != rec.ByManager {
			tx.Add(&api.Change{Kind: &api.Change_PutImageName{PutImageName: rec}})
		}
		remember(tx, rec, s.cfg.Now())
		return nil
	})
	if err != nil {
		return nil, err
	}
	if kept != nil && kept.Digest == rec.Digest {
		kept = nil
	}
	return &api.SetImageNameReply{Kept: kept}, nil
}

// GetImageName says what a name means.
func (s *Server) GetImageName(ctx context.Context, r *api.ImageNameRequest) (*api.ImageNameReply, error) {
	name, err := fullName(r.Name)
	if err != nil {
		return nil, err
	}
	out := &api.ImageNameReply{}
	return out, s.read(ctx, func(tx store.ReadTx) { out.Name = tx.ImageName(name) })
}

// ListImageNames lists the cluster's names, each with the nodes that have the image.
func (s *Server) ListImageNames(ctx context.Context, _ *api.Empty) (*api.ImageNames, error) {
	var all []*api.ImageNameRecord
	if err := s.read(ctx, func(tx store.ReadTx) { all = tx.ImageNames() }); err != nil {
		return nil, err
	}
	out := &api.ImageNames{}
	for _, n := range all {
		out.Names = append(out.Names, &api.ImageNameRow{Name: n, Nodes: s.holders(digestOf(n))})
	}
	return out, nil
}

// RemoveImageName has a name follow its registry again.
func (s *Server) RemoveImageName(ctx context.Context, r *api.ImageNameRequest) (*api.Empty, error) {
	name, err := fullName(r.Name)
	if err != nil {
		return nil, err
	}
	err = s.write(ctx, func(tx store.WriteTx) error {
		if tx.ImageName(name) == nil {
			return errkind.NotFound("image %s has no name in the cluster: \"skein image ls --cluster\" lists those that have", r.Name)
		}
		tx.Add(&api.Change{Kind: &api.Change_DeleteImageName{DeleteImageName: name}})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &api.Empty{}, nil
}

// fullName is a name as the store has it: with host and tag, and without a digest.
func fullName(name string) (string, error) {
	n, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return "", errkind.Invalid("image name %.300q: %v: write [HOST[:PORT]/]NAME[:TAG] in lower case", name, err)
	}
	tagged, ok := reference.TagNameOnly(n).(reference.Tagged)
	if !ok {
		return "", errkind.Invalid("image name %.300q has a digest, which means one image already", name)
	}
	return n.Name() + ":" + tagged.Tag(), nil
}
