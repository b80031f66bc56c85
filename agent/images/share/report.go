package share

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
)

const (
	lookEvery   = 30 * time.Second // at the whole content store: things come and go without a word
	renewEvery  = 2 * time.Second  // while blobs arrive: the managers' lease ends on silence
	reportBatch = 20_000           // digests in one message
)

// reporter remembers what the managers were told. It belongs to Run alone.
type reporter struct {
	term uint64
	told map[digest.Digest]struct{}
	all  bool // tell all anew
}

// Run keeps the managers informed of this node's content until ctx is done.
func (s *Share) Run(ctx context.Context) error {
	t := time.NewTicker(renewEvery)
	defer t.Stop()
	s.report.all = true
	for resting := false; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-s.kick:
		case <-s.arrived:
			if resting {
				resting = false
				t.Reset(renewEvery)
			}
			continue
		case <-t.C:
		}
		s.mu.Lock()
		busy := len(s.arrivals) > 0
		s.mu.Unlock()
		if !busy {
			resting = true
			t.Reset(lookEvery)
		}
		if err := s.tell(ctx); err != nil && ctx.Err() == nil {
			s.report.all = true
			s.log.Debug("report images to the managers", "err", err)
		}
	}
}

// Connected has all reported anew: the session with the managers is a new one.
func (s *Share) Connected() {
	s.mu.Lock()
	s.anew = true
	s.mu.Unlock()
	s.Changed()
}

// tell reports what changed since the last time.
func (s *Share) tell(ctx context.Context) error {
	s.mu.Lock()
	store := s.content
	s.report.all = s.report.all || s.anew
	s.anew = false
	var arriving []*api.Arriving
	for d, a := range s.arrivals {
		arriving = append(arriving, &api.Arriving{Digest: raw(d), Offset: a.offset()})
	}
	s.mu.Unlock()
	r := &s.report
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	node, client, err := s.cluster.Images(ctx)
	if err != nil {
		return err
	}
	here := map[digest.Digest]struct{}{}
	err = store.Store.Walk(store.Context(ctx), func(i content.Info) error {
		if i.Digest.Algorithm() == digest.SHA256 {
			here[i.Digest] = struct{}{}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for range 2 { // a second time when another leader wants all
		again, err := r.send(ctx, client, node, here, arriving)
		if err != nil || !again {
			return err
		}
		r.all = true
	}
	return nil
}

func (r *reporter) send(ctx context.Context, client api.ImagesClient, node string, here map[digest.Digest]struct{}, arriving []*api.Arriving) (again bool, err error) {
	m := &api.ContentReport{NodeId: node, Term: r.term, Full: r.all, Arriving: arriving}
	if r.all {
		r.told = nil
	}
	for d := range here {
		if _, ok := r.told[d]; !ok {
			m.Have = append(m.Have, raw(d))
		}
	}
	for d := range r.told {
		if _, ok := here[d]; !ok {
			m.Gone = append(m.Gone, raw(d))
		}
	}
	rest := m.Have[min(len(m.Have), reportBatch):]
	m.Have = m.Have[:len(m.Have)-len(rest)]
	for {
		reply, err := client.ReportContent(ctx, m)
		if err != nil || reply.Again {
			return err == nil, err
		}
		r.term, r.all, r.told = reply.Term, false, here
		if len(rest) == 0 {
			return false, nil
		}
		n := min(len(rest), reportBatch)
		m = &api.ContentReport{NodeId: node, Term: r.term, Have: rest[:n]}
		rest = rest[n:]
	}
}

// raw is a SHA-256 digest in 32 bytes.
func raw(d digest.Digest) []byte {
	b, err := hex.DecodeString(d.Encoded())
	if err != nil {
		return nil
	}
	return b
}
