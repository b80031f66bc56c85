package build

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	controlapi "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/client"
	"github.com/moby/moby/api/types/build"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	// The build cache takes at most a tenth of the disk unless the configuration says more or less.
	cacheShare = 10
	// What is quickly made again goes first, after two days without use.
	reproducibleAge   = 48 * time.Hour
	reproducibleBytes = 512 << 20
)

// cacheLimit is maxBytes, or else the default for the disk that dir is on.
func cacheLimit(dir string, maxBytes int64) int64 {
	var st unix.Statfs_t
	if maxBytes <= 0 && unix.Statfs(dir, &st) == nil {
		return int64(st.Blocks) * st.Bsize / cacheShare
	}
	return maxBytes
}

// cachePolicy is what BuildKit deletes by itself, a minute after a build at most.
func cachePolicy(root string, maxBytes int64) []client.PruneInfo {
	maxBytes = cacheLimit(root, maxBytes)
	return []client.PruneInfo{
		{Filter: []string{"type==source.local", "type==exec.cachemount", "type==source.git.checkout"}, KeepDuration: reproducibleAge, MaxUsedSpace: min(reproducibleBytes, maxBytes)},
		{MaxUsedSpace: maxBytes},
		{All: true, MaxUsedSpace: maxBytes},
	}
}

// Trim deletes at once what BuildKit would within a minute. A cache that is closed has been trimmed.
func (b *Builder) Trim(ctx context.Context) error {
	if b.opened() == nil {
		return nil
	}
	s, done, err := b.use(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := s.worker.Prune(ctx, nil, s.worker.GCPolicy()...); err != nil {
		return fmt.Errorf("trim the build cache: %w", err)
	}
	// BuildKit drops the keys of deleted results only when its own clean-up finds something, and this one has left it nothing.
	if err := s.keys.ReleaseUnreferenced(ctx); err != nil {
		return fmt.Errorf("trim the keys of the build cache: %w", err)
	}
	return nil
}

// PruneOptions say what to delete of the build cache. Without any bound everything goes that is unused and quickly made again or unshared.
type PruneOptions struct {
	All           bool  // also what images and the frontend share
	ReservedBytes int64 // always kept
	MaxBytes      int64 // what may be left
	MinFreeBytes  int64 // of the disk, wanted afterwards
	// Filters by field: "until" with a duration or time, and those of BuildKit's records ("type", "id", "inuse", …) with one value or none.
	Filters map[string][]string
}

// Prune deletes parts of the build caches that no build uses. Sizes bound each cache.
func (b *Builder) Prune(ctx context.Context, o PruneOptions) (build.CachePruneReport, error) {
	var rep build.CachePruneReport
	req, err := o.request(time.Now())
	if err != nil {
		return rep, err
	}
	all, err := b.withConfined()
	if err != nil {
		return rep, err
	}
	for _, c := range all {
		if err := c.prune(ctx, req, &rep); err != nil {
			return rep, err
		}
	}
	return rep, b.cfg.Images.Collect(b.cfg.Images.Context(ctx))
}

func (b *Builder) prune(ctx context.Context, req *controlapi.PruneRequest, rep *build.CachePruneReport) error {
	s, done, err := b.use(ctx)
	if err != nil {
		return err
	}
	defer done()
	gone := make(chan *controlapi.UsageRecord)
	var g errgroup.Group
	g.Go(func() error {
		defer close(gone)
		return s.control.Prune(req, &receiver[controlapi.UsageRecord]{ctx: ctx, to: gone})
	})
	for r := range gone {
		rep.CachesDeleted = append(rep.CachesDeleted, r.ID)
		rep.SpaceReclaimed += uint64(r.Size)
	}
	if err := g.Wait(); err != nil {
		return fmt.Errorf("prune the build cache: %w", err)
	}
	return nil
}

func (o PruneOptions) request(now time.Time) (*controlapi.PruneRequest, error) {
	r := &controlapi.PruneRequest{All: o.All, ReservedSpace: o.ReservedBytes, MaxUsedSpace: o.MaxBytes, MinFreeSpace: o.MinFreeBytes}
	var terms []string
	for _, field := range slices.Sorted(maps.Keys(o.Filters)) {
		values := o.Filters[field]
		if len(values) > 1 {
			return nil, fmt.Errorf("filter %q has %d values, one is possible: %w", field, len(values), errdefs.ErrInvalidArgument)
		}
		switch {
		case field == "until" || field == "unused-for":
			if r.KeepDuration != 0 || len(values) == 0 {
				return nil, fmt.Errorf("filters: give one of until and unused-for, with a value: %w", errdefs.ErrInvalidArgument)
			}
			age, err := unusedFor(values[0], now)
			if err != nil {
				return nil, err
			}
			r.KeepDuration = int64(age)
		case len(values) == 0:
			terms = append(terms, field)
		case field == "id":
			terms = append(terms, field+"~="+values[0])
		default:
			terms = append(terms, field+"=="+values[0])
		}
	}
	if len(terms) > 0 {
		r.Filter = []string{strings.Join(terms, ",")}
	}
	return r, nil
}

// unusedFor reads a duration, a time, or seconds since 1970.
func unusedFor(v string, now time.Time) (time.Duration, error) {
	if d, err := time.ParseDuration(v); err == nil {
		return d, nil
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02"} {
		if t, err := time.ParseInLocation(layout, v, time.Local); err == nil {
			return now.Sub(t), nil
		}
	}
	if s, err := strconv.ParseInt(v, 10, 64); err == nil {
		return now.Sub(time.Unix(s, 0)), nil
	}
	return 0, fmt.Errorf("filter until=%q: want a duration, as 24h, or a time, as 2026-01-31T08:00:00: %w", v, errdefs.ErrInvalidArgument)
}

// Usage lists what is in the build caches. A cache that no build has opened since the daemon's start is opened only if there is one.
func (b *Builder) Usage(ctx context.Context) (out []build.CacheRecord, _ error) {
	all, err := b.withConfined()
	if err != nil {
		return nil, err
	}
	for _, c := range all {
		records, err := c.usage(ctx)
		if err != nil {
			return nil, err
		}
		out = append(out, records...)
	}
	return out, nil
}

func (b *Builder) usage(ctx context.Context) ([]build.CacheRecord, error) {
	if b.opened() == nil {
		if _, err := os.Stat(filepath.Join(b.cfg.Root, recordsFile)); errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
	}
	s, done, err := b.use(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	list, err := s.control.DiskUsage(ctx, &controlapi.DiskUsageRequest{})
	if err != nil {
		return nil, fmt.Errorf("list the build cache: %w", err)
	}
	out := make([]build.CacheRecord, 0, len(list.Record))
	for _, r := range list.Record {
		c := build.CacheRecord{
			ID: r.ID, Parents: r.Parents, Type: r.RecordType, Description: r.Description, InUse: r.InUse, Shared: r.Shared, Size: r.Size,
			CreatedAt: r.CreatedAt.AsTime(), UsageCount: int(r.UsageCount),
		}
		if r.LastUsedAt != nil {
			t := r.LastUsedAt.AsTime()
			c.LastUsedAt = &t
		}
		out = append(out, c)
	}
	return out, nil
}
