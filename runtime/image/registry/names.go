package registry

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
)

const (
	maxNames = 10_000 // tags and manifests of one repository, each
	maxRepos = 10_000
)

// names is what the repositories serve, as the storage has it. Its zero value is empty.
type names struct {
	changing sync.Mutex // held over a change of the storage and of repos: changes come one at a time
	mu       sync.RWMutex
	repos    map[string]*repository
}

type repository struct {
	tags      map[string]tag
	manifests map[digest.Digest]manifestName
}

// manifestName is a manifest under its digest.
type manifestName struct {
	Target
	pushed time.Time
}

type tag struct {
	digest digest.Digest
	pushed time.Time
}

func (n *names) put(x Name) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.repos[x.Repository]
	if p == nil {
		p = &repository{map[string]tag{}, map[digest.Digest]manifestName{}}
		if n.repos == nil {
			n.repos = map[string]*repository{}
		}
		n.repos[x.Repository] = p
	}
	p.manifests[x.Target.Digest] = manifestName{x.Target, x.Pushed}
	if x.Tag != "" {
		p.tags[x.Tag] = tag{x.Target.Digest, x.Pushed}
	}
}

func (n *names) remove(list []Name) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, x := range list {
		p := n.repos[x.Repository]
		if p == nil {
			continue
		}
		if x.Tag != "" {
			delete(p.tags, x.Tag)
		} else {
			delete(p.manifests, x.Target.Digest)
		}
		if len(p.manifests) == 0 {
			delete(n.repos, x.Repository)
		}
	}
}

// room reports whether one more name fits.
func (n *names) room(x Name) error {
	n.mu.RLock()
	defer n.mu.RUnlock()
	p := n.repos[x.Repository]
	if p == nil {
		if len(n.repos) >= maxRepos {
			return fmt.Errorf("the registry has %d repositories already: delete some: %w", maxRepos, errdefs.ErrResourceExhausted)
		}
		return nil
	}
	_, tagged := p.tags[x.Tag]
	_, known := p.manifests[x.Target.Digest]
	if (x.Tag != "" && !tagged && len(p.tags) >= maxNames) || (!known && len(p.manifests) >= maxNames) {
		return fmt.Errorf("repository %s has %d tags or manifests already: delete some: %w", x.Repository, maxNames, errdefs.ErrResourceExhausted)
	}
	return nil
}

// find is the manifest that a tag or digest names.
func (n *names) find(repo, ref string) (Target, error) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if p := n.repos[repo]; p != nil {
		d := digest.Digest(ref)
		if d.Validate() != nil {
			d = p.tags[ref].digest
		}
		if m, ok := p.manifests[d]; ok {
			return m.Target, nil
		}
	}
	return Target{}, fmt.Errorf("manifest %.200s of repository %s: %w", ref, repo, errdefs.ErrNotFound)
}

// of lists the names that go when ref is deleted: a tag alone, or a manifest with all its tags.
func (n *names) of(repo, ref string) ([]Name, error) {
	t, err := n.find(repo, ref)
	if err != nil {
		return nil, err
	}
	if digest.Digest(ref).Validate() != nil {
		return []Name{{Repository: repo, Tag: ref, Target: t}}, nil
	}
	var out []Name
	n.mu.RLock()
	defer n.mu.RUnlock()
	if p := n.repos[repo]; p != nil {
		for _, tag := range slices.Sorted(maps.Keys(p.tags)) {
			if p.tags[tag].digest == t.Digest {
				out = append(out, Name{Repository: repo, Tag: tag, Target: t})
			}
		}
	}
	return append(out, Name{Repository: repo, Target: t}), nil
}

// pushed is when a tag was given; zero: there is none.
func (n *names) pushed(repo, tag string) time.Time {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if p := n.repos[repo]; p != nil {
		return p.tags[tag].pushed
	}
	return time.Time{}
}

// tags of a repository, sorted; false if there is no such repository.
func (n *names) tags(repo string) ([]string, bool) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	p := n.repos[repo]
	if p == nil {
		return nil, false
	}
	return slices.Sorted(maps.Keys(p.tags)), true
}

func (n *names) repositories() []string {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return slices.Sorted(maps.Keys(n.repos))
}

// about lists the manifests whose subject is d, sorted by digest.
func (n *names) about(repo string, d digest.Digest) []Target {
	n.mu.RLock()
	defer n.mu.RUnlock()
	var out []Target
	if p := n.repos[repo]; p != nil {
		for _, m := range p.manifests {
			if m.Subject == d {
				out = append(out, m.Target)
			}
		}
	}
	slices.SortFunc(out, func(a, b Target) int { return cmp.Compare(a.Digest, b.Digest) })
	return out
}
