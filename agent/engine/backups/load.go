package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/klauspost/compress/zstd"

	"skein/agent/api/dockerapi"
	"skein/agent/volumes/snapshot"
	"skein/manager/api/backup/commandtext"
	"skein/manager/api/backuppb"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// load starts a service on empty scratch volumes, and has it read a dump. The first volume of the request is the one that was dumped.
// No volume appears unless all has gone well.
func (s *Server) load(ctx context.Context, r *backuppb.RestoreRequest, content io.Reader) (_ *backuppb.Restored, err error) {
	if len(r.Volumes) == 0 {
		return nil, errkind.Invalid("the request names no volume for the dump")
	}
	disk := s.Volumes.Store().Dir()
	dump, err := receiveDump(disk, s.Reserve, content)
	if err != nil {
		return nil, fmt.Errorf("receive the dump: %w", err)
	}
	defer dump.file.Close()

	box := newSandbox()
	defer func() { err = errors.Join(err, s.removeSandbox(ctx, box)) }()
	if err := s.addEmptyVolumes(ctx, box, r.Volumes); err != nil {
		return nil, err
	}
	if err := s.start(ctx, box, r.Rehearsal); err != nil {
		return nil, err
	}
	timeout := time.Duration(r.Rehearsal.Timeout)
	if err := s.awaitSetUp(ctx, box.container, timeout); err != nil {
		return nil, fmt.Errorf("start the service on empty volumes: %w", err)
	}
	// Most databases have shown by now which volumes they use, so a refusal need not wait for a long load.
	if _, err := s.volumesToKeep(box, r.Volumes); err != nil {
		return nil, err
	}
	err = s.whileRoomLasts(ctx, disk, func(ctx context.Context) error { return s.feed(ctx, box.container, r.Rehearsal.Load, dump) })
	if err != nil {
		return nil, fmt.Errorf("load the dump: %w", err)
	}
	proof := volume.ProofLoaded
	if r.Rehearsal.Check != nil {
		limited, cancel := withCheckTimeout(ctx, timeout)
		defer cancel()
		if proof, err = s.prove(limited, box.container, r.Rehearsal.Check); err != nil {
			return nil, err
		}
	}
	if err := s.stopCleanly(ctx, box.container, timeout); err != nil {
		return nil, err
	}
	kept, err := s.keepLoaded(ctx, box, r.Volumes)
	return &backuppb.Restored{How: string(proof), Proof: proofInWords[proof], Kept: kept}, err
}

// receivedDump is a whole dump, compressed, in a file without a name.
type receivedDump struct {
	file *os.File
	size int64 // before compression
}

// receiveDump takes all of a dump before any is loaded. A database takes the end of its input for the end of the dump, and while it builds an
// index it reads nothing for longer than a download may pause.
func receiveDump(dir string, reserve int64, content io.Reader) (dump receivedDump, err error) {
	dump.file, err = os.CreateTemp(dir, ".dump-")
	if err != nil {
		return dump, err
	}
	defer func() {
		if err != nil {
			dump.file.Close()
		}
	}()
	if err := os.Remove(dump.file.Name()); err != nil {
		return dump, err
	}
	guarded := io.MultiWriter(snapshot.RoomGuard(dir, reserve), dump.file)
	compressed, err := zstd.NewWriter(guarded, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return dump, err
	}
	dump.size, err = io.Copy(compressed, content)
	if err := cmp.Or(err, compressed.Close()); err != nil {
		return dump, err
	}
	_, err = dump.file.Seek(0, io.SeekStart)
	return dump, err
}

// feed fails unless a command takes all of a dump, and exits with 0.
func (s *Server) feed(ctx context.Context, id string, command []string, dump receivedDump) error {
	// This decoder has no goroutines to end. It is not closed, since the exec may still read when its command has ended.
	plain, err := zstd.NewReader(dump.file, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	input := &countingReader{r: plain}
	if err := s.execWithInput(ctx, id, "load", command, input, nil); err != nil {
		return err
	}
	if input.bytes.Load() != dump.size {
		return errkind.Precondition("%s has ended before it had read the whole dump: it must read the dump from standard input", commandtext.Name("load", command))
	}
	return nil
}

type countingReader struct {
	r     io.Reader
	bytes atomic.Int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

// exitKilled is the exit code of a container that was ended by SIGKILL.
const exitKilled = 128 + int(syscall.SIGKILL)

// stopCleanly fails if the service had to be killed, since what it has loaded may have been only in its memory.
func (s *Server) stopCleanly(ctx context.Context, id string, timeout time.Duration) error {
	if err := s.alive(ctx, id); err != nil {
		return err
	}
	seconds := max(1, int(timeout.Seconds()))
	if err := s.Containers.ContainerStop(ctx, id, dockerapi.StopOptions{Timeout: &seconds}); err != nil {
		return err
	}
	c, err := s.Containers.ContainerInspect(ctx, id, false)
	if err != nil {
		return err
	}
	if c.State.ExitCode == exitKilled {
		return errkind.Precondition(`the service has not stopped cleanly within %v after the load, so its files may be incomplete: check its stop_signal, or raise "check-timeout"`, timeout)
	}
	return nil
}
