package images

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/pkg/labels"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/events"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"

	"skein/runtime/aligned"
	store "skein/runtime/image"
)

const (
	cleanupEvery    = 3 * time.Second  // a look at the disk costs nothing, and a small one fills quickly
	cleanupRest     = 10 * time.Minute // after a clean-up that could not free enough: each image asks a registry
	cleanupMargin   = 10               // percent of the disk: a clean-up goes on until so much less is in use
	cleanupMinAge   = time.Hour        // what came just now is about to be used
	cleanupRollback = 2                // images that stay of each repository in use, beside the one in use
	resolveTimeout  = 15 * time.Second
)

// Cleanup removes images when the disk fills up: those that no container uses, no rollback needs, and that a registry outside still has. What
// becomes of images that were built, loaded, committed or imported is the Keeper's business.
type Cleanup struct {
	Images *Backend
	// Percent of the disk in use at which a clean-up begins.
	Percent int
	// Usage is the percentage of the disk in use.
	Usage func() (float64, error)
	// Outside reports whether a registry is none of this cluster's.
	Outside func(host string) bool
	// Spared, when set, reports whether another part of the node has a use for an image, such as a running build.
	Spared func(context.Context, store.Image) bool
	// FreeEndedTasks, when set, empties the writable layers of ended tasks until that is enough.
	FreeEndedTasks func(ctx context.Context, isEnough func() bool) (freedBytes int64, _ error)
	Logger         *slog.Logger
}

func (c *Cleanup) spares(ctx context.Context, img store.Image) bool {
	return c.Spared != nil && c.Spared(ctx, img)
}

// DiskUsage returns what tells how full the disk is that dir is on, in percent, as df does.
func DiskUsage(dir string) func() (float64, error) {
	return func() (float64, error) {
		var st unix.Statfs_t
		if err := unix.Statfs(dir, &st); err != nil {
			return 0, fmt.Errorf("free space of %s: %w", dir, err)
		}
		used := st.Blocks - st.Bfree
		return 100 * float64(used) / float64(max(used+st.Bavail, 1)), nil
	}
}

// DiskCapacity returns what tells the bytes of which DiskUsage is a percentage, or 0 if they cannot be read.
func DiskCapacity(dir string) func() uint64 {
	return func() uint64 {
		var st unix.Statfs_t
		if err := unix.Statfs(dir, &st); err != nil {
			return 0
		}
		return (st.Blocks - st.Bfree + st.Bavail) * uint64(st.Bsize)
	}
}

// Run looks at the disk until ctx is done.
func (c *Cleanup) Run(ctx context.Context) error {
	var restUntil time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-aligned.After(cleanupEvery):
		}

		// Images go first, because a registry can give them back.
		if now := time.Now(); !now.Before(restUntil) {
			enough, err := c.clean(ctx, now)
			if err != nil && ctx.Err() == nil {
				c.Logger.Error("clean up images", "err", err)
			}
			if !enough {
				restUntil = time.Now().Add(cleanupRest)
			}
		}
		c.cleanEndedTasks(ctx)
	}
}

func (c *Cleanup) cleanEndedTasks(ctx context.Context) {
	isBelowMark := func() bool {
		used, err := c.Usage()
		return err != nil || used < float64(c.Percent)
	}
	if c.FreeEndedTasks == nil || isBelowMark() {
		return
	}

	freed, err := c.FreeEndedTasks(ctx, isBelowMark)
	if err != nil && ctx.Err() == nil {
		c.Logger.Error("clean up after ended tasks", "err", err)
	}
	if freed > 0 {
		c.Logger.Info("deleted the files of ended tasks because the disk fills up", "freed", freed)
	}
}

// clean removes images, the oldest first, until the disk is below the mark by the margin. It reports whether that is reached.
func (c *Cleanup) clean(ctx context.Context, now time.Time) (enough bool, err error) {
	used, err := c.Usage()
	if err != nil || used < float64(c.Percent) {
		return err == nil, err
	}
	list, err := c.removable(ctx, now)
	if err != nil {
		return false, err
	}
	var freed int64
	removed := 0
	for _, r := range list {
		if used, err = c.Usage(); err != nil || used < float64(c.Percent-cleanupMargin) {
			break
		}
		if !c.hasIt(ctx, r) || c.spares(ctx, r.img) {
			continue
		}
		_, n, err := c.Images.delete(ctx, r.img)
		if err != nil {
			c.Logger.Warn("an image stays though the disk fills up", "image", r.img.ID, "err", err)
			continue
		}
		removed++
		freed += n
		c.Logger.Info("removed an unused image because the disk fills up", "image", r.img.ID, "names", strings.Join(append(slices.Clone(r.img.Tags), r.img.Digests...), ", "),
			"still at", r.outside[0], "freed", n, "disk in use", fmt.Sprintf("%.0f%%", used))
	}
	if removed > 0 {
		c.Images.emit(events.ImageEventType, events.ActionPrune, "", map[string]string{"reclaimed": fmt.Sprint(freed), "reason": "disk usage"})
	}
	if used, err = c.Usage(); err != nil {
		return false, err
	}
	enough = used < float64(c.Percent)
	if !enough {
		c.Logger.Warn("the image disk is filling up and clean-up can free no more images: remove unused images, containers or volumes",
			"disk in use", fmt.Sprintf("%.0f%%", used), "mark", fmt.Sprintf("%d%%", c.Percent))
	}
	return enough, nil
}

// candidate is an image that may go if a registry still has it.
type candidate struct {
	img          store.Image
	repositories []string // that it is of
	outside      []string // names to ask for: "registry.example:5000/team/web"
	came         time.Time
}

// removable lists the images that may be removed if a registry still has them, the oldest first.
func (c *Cleanup) removable(ctx context.Context, now time.Time) ([]candidate, error) {
	list, err := c.Images.Store.List(ctx)
	if err != nil {
		return nil, err
	}
	came, err := c.arrivals(ctx)
	if err != nil {
		return nil, err
	}
	uses, err := c.Images.uses(ctx)
	if err != nil {
		return nil, err
	}
	cluster, _ := c.Images.ask(ctx, list, nil) // without an answer, too, nothing goes that a registry does not have
	var out []candidate
	inUse := map[string]int{} // repositories: how many further images of them stay
	for _, img := range list {
		repositories, outside, err := c.sources(ctx, img)
		if err != nil {
			return nil, err
		}
		if uses.count(img) > 0 {
			for _, r := range repositories {
				inUse[r] = cleanupRollback
			}
		} else {
			out = append(out, candidate{img, repositories, outside, came[img.Target.Digest.String()]})
		}
	}
	slices.SortFunc(out, func(a, b candidate) int { return cmp.Or(b.came.Compare(a.came), cmp.Compare(a.img.ID, b.img.ID)) }) // the newest first: they stay
	out = slices.DeleteFunc(out, func(r candidate) bool {
		stays := len(r.outside) == 0 || needOf(cluster, r.img) != nil || now.Sub(r.came) < cleanupMinAge
		for _, repo := range r.repositories {
			if inUse[repo] > 0 {
				inUse[repo]--
				stays = true
			}
		}
		return stays
	})
	slices.Reverse(out)
	return out, nil
}

// arrivals tells when each image last got a name here, by the digest that the name is of.
func (c *Cleanup) arrivals(ctx context.Context) (map[string]time.Time, error) {
	records, err := c.Images.parts.Images.List(c.Images.parts.Context(ctx))
	if err != nil {
		return nil, err
	}
	out := map[string]time.Time{}
	for _, r := range records {
		if d := r.Target.Digest.String(); r.UpdatedAt.After(out[d]) {
			out[d] = r.UpdatedAt
		}
	}
	return out, nil
}

// sources tells from which repositories the image came here, or was pushed to, and under which names registries outside of the cluster can give
// it back: none if it has a name that they cannot.
func (c *Cleanup) sources(ctx context.Context, img store.Image) (repositories, outside []string, err error) {
	noted := map[string][]string{}
	if err := c.sourceLabels(c.Images.parts.Context(ctx), img.Target.Digest, noted, 0); err != nil {
		return nil, nil, err
	}
	for key, list := range noted {
		host := strings.TrimPrefix(key, labels.LabelDistributionSource+".") // without its port
		for _, repo := range list {
			repositories = append(repositories, host+"/"+repo)
			if c.Outside(host) {
				outside = append(outside, host+"/"+repo)
			}
		}
	}
	slices.Sort(repositories)
	repositories = slices.Compact(repositories)
	names := slices.Concat(img.Tags, img.Digests)
	if len(names) == 0 {
		return repositories, outside, nil
	}
	outside = nil
	for _, name := range names {
		n, err := reference.ParseNormalizedNamed(name)
		if err != nil {
			return repositories, nil, nil
		}
		host := reference.Domain(n)
		if !c.Outside(host) || !slices.Contains(noted[store.SourceLabel(host)], reference.Path(n)) {
			return repositories, nil, nil
		}
		outside = append(outside, n.Name())
	}
	slices.Sort(outside)
	return repositories, slices.Compact(outside), nil
}

// sourceLabels gathers the repositories that are noted on a document and on what it refers to: a pull notes all of it, a push the layers.
func (c *Cleanup) sourceLabels(ctx context.Context, d digest.Digest, into map[string][]string, depth int) error {
	info, err := c.Images.parts.Content.Info(ctx, d)
	if errdefs.IsNotFound(err) && depth > 0 {
		return nil
	}
	if err != nil {
		return err
	}
	for key, value := range info.Labels {
		switch {
		case strings.HasPrefix(key, labels.LabelDistributionSource+"."):
			into[key] = append(into[key], strings.Split(value, ",")...)
		case strings.HasPrefix(key, "containerd.io/gc.ref.content.") && depth < 3: // index, manifest, layer
			if err := c.sourceLabels(ctx, digest.Digest(value), into, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasIt asks the registries whether one of them still has exactly this image. One that wants a credential counts as having it not.
func (c *Cleanup) hasIt(ctx context.Context, r candidate) bool {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	return slices.ContainsFunc(r.outside, func(repo string) bool {
		d, _, err := c.Images.Store.Resolve(ctx, repo+"@"+r.img.Target.Digest.String(), nil)
		host, _, _ := strings.Cut(repo, "/")
		return err == nil && d.Digest == r.img.Target.Digest && c.Outside(host) // it may be a node that was down before
	})
}
