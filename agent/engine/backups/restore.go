package backups

import (
	"cmp"
	"context"
	"io"
	"path"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/grpc"

	"skein/agent/engine/volumeservice"
	"skein/agent/volumes"
	"skein/agent/volumes/snapshot"
	"skein/manager/api"
	"skein/manager/api/backuppb"
	"skein/manager/api/volume"
)

// Restore implements backuppb.NodeBackupsServer.
func (s *Server) Restore(from grpc.ClientStreamingServer[backuppb.Piece, backuppb.Restored]) error {
	first, err := from.Recv()
	if err != nil {
		return err
	}
	ctx, r := from.Context(), first.GetRestore()
	areOnOneDisk := true
	for _, v := range r.GetVolumes() {
		if path.IsAbs(v.Name) && len(r.Volumes) > 1 { // A folder may be on any disk. The room is still watched while it is written.
			areOnOneDisk = false
		}
	}
	var list []volumeservice.Restoring
	for i, v := range r.GetVolumes() {
		unpack := func(dir string) error {
			disk, reserve := s.Volumes.DiskOf(dir)
			if i == 0 && areOnOneDisk { // The size is that of all volumes.
				if err := snapshot.CheckRoom(disk, r.Size, reserve); err != nil {
					return err
				}
			}
			if r.Repository == nil {
				return s.unpack(ctx, backuppb.Content(from), dir)
			}
			return s.whileRoomLasts(ctx, disk, func(ctx context.Context) error { return s.repository(r.Repository).RestoreTree(ctx, v.Snapshot, dir) })
		}
		list = append(list, volumeservice.Restoring{Volume: volumes.Volume{Name: v.Name, Labels: volumeservice.LabelsOfRestored(v.Name, v.Stack)}, Unpack: unpack})
	}
	answer := &backuppb.Restored{}
	if r.GetRehearsal().GetLoad() != nil {
		answer, err = s.load(ctx, r, backuppb.Content(from))
	} else if r.GetRehearsal() != nil {
		var proof volume.Proof
		proof, err = s.rehearse(ctx, list, r.Rehearsal)
		answer.How, answer.Proof = string(proof), proofInWords[proof]
	} else if r.GetReplace() { // Only a leader of an older version asks for this.
		answer.Aside, err = s.Volumes.Replace(ctx, list...)
	} else {
		err = s.Volumes.Restore(ctx, list...)
	}
	if err != nil {
		return api.ToGRPC(err)
	}
	return from.SendAndClose(answer)
}

// unpack reads an archive to its very end: only there does the sender vouch for it.
func (s *Server) unpack(ctx context.Context, archive io.Reader, dir string) error {
	plain, err := zstd.NewReader(archive, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer plain.Close()
	if err := s.Volumes.Extract(ctx, dir, plain); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, plain)
	return err
}

// roomPoll is short because a fast disk takes ten megabytes in this time.
const roomPoll = 10 * time.Millisecond

// whileRoomLasts cancels write when the apps are about to run out of disk space. It is for another program, whose bytes cannot be counted.
func (s *Server) whileRoomLasts(ctx context.Context, dir string, write func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- write(ctx) }()
	poll := time.NewTicker(roomPoll)
	defer poll.Stop()
	var full error
	for {
		select {
		case err := <-ended:
			return cmp.Or(full, err)
		case <-poll.C:
			full = snapshot.CheckRoom(dir, 0, s.Reserve)
			if full != nil {
				poll.Stop()
				cancel()
			}
		}
	}
}
