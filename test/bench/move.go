package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/client"

	"skein/manager/api/volume"
	"skein/runtime/backoff"
)

// skein runs a command against the first node.
func (b *bench) skein(ctx context.Context, args ...string) (string, error) {
	out, err := b.cli(ctx, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("skein %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// moves moves a volume of each size while the same files are written to, and then gives it a standby copy.
func (b *bench) moves(ctx context.Context) error {
	for _, gib := range []int{1, 10} {
		if err := b.move(ctx, fmt.Sprint("moved", gib), gib<<30); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) move(ctx context.Context, name string, size int) error {
	host := func(node int) string { return b.Name + "-" + b.Nodes[node].Name }
	dir := func(node int) (string, error) {
		v, err := b.apis[node].VolumeInspect(ctx, name, client.VolumeInspectOptions{})
		return v.Volume.Mountpoint, err
	}
	if _, err := b.skein(ctx, "volume", "create", name); err != nil {
		return err
	}
	source, err := dir(0)
	for i := 0; i < size/volumeFileBytes && err == nil; i++ {
		err = appendRandom(filepath.Join(source, fmt.Sprint(i)), volumeFileBytes)
	}
	if err == nil {
		_, err = b.skein(ctx, "service", "create", "--quiet", "--name", name, "--stop-signal", "KILL", "--mount", "src="+name+",dst=/data", b.image("v1"))
	}
	if err != nil {
		return err
	}
	stop, began := b.whileWriting(ctx, source), time.Now()
	out, err := b.skein(ctx, "volume", "mv", "--live", name, host(1))
	peak := stop()
	if err != nil {
		return err
	}
	_, pause, _ := strings.Cut(strings.Split(out, "\n")[1], "stopped for ")
	fmt.Printf("  %2d GiB: moved in %v; no task could run for %s The largest daemon had %d MiB of its own\n", size>>30, time.Since(began).Round(time.Second), pause, peak>>20)
	if size == 1<<30 {
		moved, err := dir(1)
		if err == nil {
			err = b.standby(ctx, name, moved, size)
		}
		if err != nil {
			return err
		}
	}
	_, err = b.skein(ctx, "service", "rm", name)
	return err
}

func appendRandom(path string, size int) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{byte(rand.Int())}), int64(size))
	return errors.Join(err, f.Sync()) // the managers share this disk
}

// whileWriting writes 100 pages a second into two files. stop returns the most private memory that a daemon has had meanwhile.
func (b *bench) whileWriting(ctx context.Context, dir string) (stop func() int64) {
	ctx, cancel := context.WithCancel(ctx)
	var both sync.WaitGroup
	var peak int64
	both.Go(func() {
		for i := 0; backoff.Sleep(ctx, 10*time.Millisecond) == nil; i++ {
			if f, err := os.OpenFile(filepath.Join(dir, fmt.Sprint(i%2)), os.O_WRONLY, 0); err == nil { // else it has moved
				_, _ = f.WriteAt(fmt.Append(nil, time.Now()), rand.Int64N(volumeFileBytes/pageBytes)*pageBytes) // the move says if nothing was written
				f.Close()
			}
		}
	})
	both.Go(func() {
		for backoff.Sleep(ctx, 500*time.Millisecond) == nil {
			for _, n := range b.Nodes {
				_, private := memory(n.PID)
				peak = max(peak, private)
			}
		}
	})
	return func() int64 {
		cancel()
		both.Wait()
		return peak
	}
}

// standby appends a hundredth to a volume that has a standby copy.
func (b *bench) standby(ctx context.Context, name, dir string, size int) error {
	label := volume.LabelStandby + "." + name + ".every"
	round := func(since time.Time) (s volume.Standby, err error) {
		for !s.Time.After(since) && err == nil {
			var out string
			if out, err = b.skein(ctx, "volume", "inspect", "--cluster", "--format", "{{json .Standby}}", name); err == nil {
				err = cmp.Or(json.Unmarshal([]byte(out), &s), backoff.Sleep(ctx, 250*time.Millisecond))
			}
		}
		return s, err
	}
	_, err := b.skein(ctx, "service", "update", "--detach", "--label-add", label+"=20s", name)
	if err == nil {
		_, err = round(time.Now())
	}
	if err == nil {
		_, err = round(time.Now()) // this one is short, so the next is far
	}
	if err == nil {
		err = appendRandom(filepath.Join(dir, "0"), size/100)
	}
	if err != nil {
		return err
	}
	s, err := round(time.Now())
	fmt.Printf("  with 1 %% appended, its standby copy gets %.2f %%, after a pause of %s\n", 100*float64(s.Sent)/float64(size), ms(s.Paused))
	return err
}
