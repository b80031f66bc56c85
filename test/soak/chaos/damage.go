package chaos

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/runtime/backoff"
	"skein/test/soak/program"
)

// damageUp is how long a daemon may take to answer after its state was damaged.
const damageUp = 30 * time.Second

// damage has one random file of a node's state damaged, missing, or joined by another, once for each seed: the node comes up, its containers run on,
// and nothing of the user's is gone.
func damage(ctx context.Context, args []string) (broken int, err error) {
	o := options{managers: 1}
	var first uint64
	var seeds int
	f := program.Flags("chaos damage", &o.name, "chd", &o.binary)
	f.Uint64Var(&first, "seed", 1, "first seed")
	f.IntVar(&seeds, "seeds", 300, "number of seeds")
	_ = f.Parse(args) // ExitOnError
	var w *world
	defer func() {
		if w != nil {
			w.down()
			broken += w.broken
		}
	}()
	for s := first; s < first+uint64(seeds) && ctx.Err() == nil; s++ {
		if w == nil {
			o.seed = s
			if w, err = newWorld(ctx, o); err != nil {
				return broken, err
			}
			if err := w.belongings(ctx); err != nil {
				return broken, err
			}
		}
		whole, err := w.damageRound(ctx, newRand(s), s)
		if err != nil {
			return broken, err
		}
		if !whole { // what was lost stays lost: the next seed gets a new node
			w.down()
			broken += w.broken
			w = nil
		}
	}
	return broken, ctx.Err()
}

// belongings are the user's, beside the services: a volume with a file and a container that does not run.
func (w *world) belongings(ctx context.Context) error {
	n := w.Nodes[0]
	if err := w.calm(ctx); err != nil {
		return err
	}
	if err := w.standalone(ctx, n); err != nil {
		return err
	}
	return os.WriteFile(w.precious(), []byte("mine"), 0o600)
}

// standalone runs a container that is no task, with a volume, on a node that has an image.
func (w *world) standalone(ctx context.Context, n *dev.Node) error {
	return w.call(ctx, n, func(ctx context.Context, api *client.Client) error {
		list, err := api.ImageList(ctx, client.ImageListOptions{})
		if err != nil || len(list.Items) == 0 {
			return errors.Join(err, fmt.Errorf("%s has no image", n.Name))
		}
		c := client.ContainerCreateOptions{Name: "mine", Config: &container.Config{Image: list.Items[0].ID}, HostConfig: &container.HostConfig{Binds: []string{"data:/data"}}}
		made, err := api.ContainerCreate(ctx, c)
		if err == nil {
			_, err = api.ContainerStart(ctx, made.ID, client.ContainerStartOptions{})
		}
		return err
	})
}

func (w *world) precious() string {
	return filepath.Join(w.Nodes[0].StateDir, "engine/volumes/data/_data/precious")
}

// calm waits until all tasks run.
func (w *world) calm(ctx context.Context) error {
	want := 1
	for _, s := range w.services {
		want += s.replicas
	}
	for range 300 {
		if got, err := w.processes(ctx); err == nil && len(got) >= want-1 {
			return nil
		}
		backoff.Sleep(ctx, 200*time.Millisecond)
	}
	return errors.New("the services do not run")
}

// processes are the pids of the node's running containers by id.
func (w *world) processes(ctx context.Context) (map[string]int, error) {
	out := map[string]int{}
	err := w.call(ctx, w.Nodes[0], func(ctx context.Context, api *client.Client) error {
		list, err := api.ContainerList(ctx, client.ContainerListOptions{})
		if err != nil {
			return err
		}
		for _, c := range list.Items {
			in, err := api.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
			if err != nil {
				return err
			}
			out[c.ID] = in.Container.State.Pid
		}
		return nil
	})
	return out, err
}

// damageRound reports whether the node is as it was afterwards.
func (w *world) damageRound(ctx context.Context, r *rand.Rand, seed uint64) (whole bool, err error) {
	n := w.Nodes[0]
	before, err := w.processes(ctx)
	if err != nil {
		return false, err
	}
	if err := killDaemon(n); err != nil {
		return false, err
	}
	what, err := spoil(n.StateDir, r)
	if err != nil {
		return false, err
	}
	w.say("seed %d: %s", seed, what)
	uctx, cancel := context.WithTimeout(ctx, damageUp)
	defer cancel()
	if err := w.start(uctx, n); err != nil {
		w.violate("seed %d: %s: the node does not come up: %v", seed, what, err)
		return false, nil
	}
	after, err := w.processes(ctx)
	if err != nil {
		w.violate("seed %d: %s: %v", seed, what, err)
		return false, nil
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		if syscall.Kill(before[id], 0) != nil {
			w.violate("seed %d: %s: container %s has ended", seed, what, id[:12])
		} else if after[id] != before[id] {
			w.violate("seed %d: %s: container %s runs and is not shown", seed, what, id[:12])
		}
	}
	if b, err := os.ReadFile(w.precious()); err != nil || string(b) != "mine" {
		w.violate("seed %d: %s: the file in the volume: %q, %v", seed, what, b, err)
	}
	return w.unhurt(ctx), nil
}

// unhurt reports whether nothing is wrong with the node.
func (w *world) unhurt(ctx context.Context) (ok bool) {
	for range 50 {
		_ = w.call(ctx, w.Nodes[0], func(ctx context.Context, api *client.Client) error {
			in, err := api.Info(ctx, client.InfoOptions{})
			ok = err == nil && len(in.Info.Warnings) == 0 && in.Info.Swarm.LocalNodeState == swarm.LocalNodeStateActive && in.Info.Swarm.Error == ""
			return err
		})
		if ok {
			return true
		}
		backoff.Sleep(ctx, 100*time.Millisecond)
	}
	return false
}

// spoil changes one file below dir that is ours: not the user's, and not content of images, which is checked when it is used.
func spoil(dir string, r *rand.Rand) (what string, err error) {
	kinds := map[string][]string{} // of files, so that containers' many do not hide the others
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(dir, path)
		switch {
		case err != nil:
			return err
		case d.IsDir() && (strings.HasSuffix(rel, "/_data") || rel == "images/o/snapshots" || rel == "images/content" || rel == "mounts"):
			return filepath.SkipDir
		case d.Type().IsRegular() && !strings.HasSuffix(rel, ".log"):
			top, _, _ := strings.Cut(rel, "/")
			kinds[top+"/"+d.Name()] = append(kinds[top+"/"+d.Name()], path)
		}
		return nil
	})
	if err != nil || len(kinds) == 0 {
		return "", errors.Join(err, errors.New("no file to damage"))
	}
	names := slices.Sorted(maps.Keys(kinds))
	files := kinds[names[r.IntN(len(names))]]
	path := files[r.IntN(len(files))]
	rel, _ := filepath.Rel(dir, path)
	b, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	switch k := r.IntN(6); {
	case k == 0:
		return "missing " + rel, os.Remove(path)
	case k == 1:
		return "a file beside " + rel, os.WriteFile(filepath.Join(filepath.Dir(path), "stray"), []byte("not ours"), 0o600)
	case k == 2:
		return "a copy of " + rel, os.WriteFile(path+".bak", b, 0o600)
	case k == 3 || len(b) == 0:
		return "empty " + rel, os.Truncate(path, 0)
	case k == 4:
		at := r.IntN(len(b))
		return fmt.Sprintf("%s cut at byte %d of %d", rel, at, len(b)), os.Truncate(path, int64(at))
	default:
		at := r.IntN(len(b))
		for i := at; i < min(len(b), at+64); i++ {
			b[i] = byte(r.Uint32())
		}
		return fmt.Sprintf("%s damaged at byte %d of %d", rel, at, len(b)), os.WriteFile(path, b, 0o600)
	}
}
