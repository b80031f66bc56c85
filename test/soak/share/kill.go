package share

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"skein/cmd/dev"
)

// killedWhilePulling kills the daemon of the last node again and again while it gets an image from the others, at moments that lie over the whole pull.
func (r *run) killedWhilePulling(ctx context.Context) error {
	n := r.Nodes[len(r.Nodes)-1]
	api, err := n.Client()
	if err != nil {
		return err
	}
	defer api.Close()
	ref, _, err := r.upstream.put("kills:1", r.program, r.size/4)
	if err != nil {
		return err
	}
	if err := r.pullOn(ctx, r.Nodes[0], ref); err != nil {
		return err
	}
	began := time.Now()
	if err := r.pullOn(ctx, n, ref); err != nil {
		return err
	}
	whole, cut := time.Since(began), 0
	for i := range r.kills {
		if _, err := api.ImageRemove(ctx, ref, client.ImageRemoveOptions{}); err != nil && !errdefs.IsNotFound(err) {
			return err
		}
		done := make(chan error, 1)
		go func() { done <- r.pullOn(ctx, n, ref) }()
		time.Sleep(whole * time.Duration(i) / time.Duration(r.kills)) // the moment is the input
		if err := kill(n.PID); err != nil {
			return err
		}
		if err := <-done; err != nil {
			cut++
		}
		if err := r.Start(ctx, n); err != nil {
			return err
		}
		if err := r.intact(ctx, api, n, ref); err != nil {
			return fmt.Errorf("after %d kills: %w", i+1, err)
		}
	}
	if err := r.pullOn(ctx, n, ref); err != nil {
		return fmt.Errorf("after all kills: %w", err)
	}
	if err := r.intact(ctx, api, n, ref); err != nil {
		return err
	}
	fmt.Printf("%-52s %6d of them during a pull\n", fmt.Sprintf("a daemon was killed %d times, its store is clean", r.kills), cut)
	return nil
}

// kill returns when the process has ended.
func kill(pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0); err != nil {
		return err
	}
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(patience.Milliseconds()))
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err == nil && n == 0 {
			err = fmt.Errorf("process %d does not end", pid)
		}
		return err
	}
}

// pullOn has a node get an image as a manager asks it to.
func (r *run) pullOn(ctx context.Context, n *dev.Node, ref string) error {
	cmd := exec.CommandContext(ctx, r.Binary, "image", "pull", "--nodes", r.Name+"-"+n.Name, ref)
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+r.Nodes[0].Socket)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("pull %s on %s: %w: %s", ref, n.Name, err, out)
	}
	return nil
}

// intact reports what is wrong in a node's store: blobs that are not what they are called, downloads that nobody goes on with, layers without their
// image, an image that lacks something.
func (r *run) intact(ctx context.Context, api *client.Client, n *dev.Node, ref string) error {
	content := filepath.Join(n.StateDir, "images", "content")
	left, err := os.ReadDir(filepath.Join(content, "ingest"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(left) > 0 {
		return fmt.Errorf("%d unfinished downloads are left on %s", len(left), n.Name)
	}
	err = filepath.WalkDir(filepath.Join(content, "blobs"), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		sum := sha256.New()
		if _, err := io.Copy(sum, f); err != nil {
			return err
		}
		if hex.EncodeToString(sum.Sum(nil)) != filepath.Base(path) {
			return fmt.Errorf("blob %s has other bytes", path)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if _, err := api.ImageInspect(ctx, ref); errdefs.IsNotFound(err) {
		for _, l := range r.upstream.layers[ref][1:] { // other images have the program, too
			if _, err := os.Stat(filepath.Join(content, "blobs", "sha256", l.Encoded())); err == nil {
				return fmt.Errorf("layer %s is left on %s, its image is not there", l, n.Name)
			}
		}
		return nil
	}
	archive, err := api.ImageSave(ctx, []string{ref})
	if err != nil {
		return err
	}
	defer archive.Close()
	if _, err := io.Copy(io.Discard, archive); err != nil {
		return fmt.Errorf("image %s on %s: %w", strings.Split(ref, "@")[0], n.Name, err)
	}
	return nil
}
