package manager

import (
	"context"
	"time"

	"skein/manager/consensus"
	"skein/manager/store"
)

// Pauses between two words to a manager of an earlier generation: one that follows must hear them more often than it would elect another
// leader; one that does not answer may be gone for good.
const (
	recallStep    = 200 * time.Millisecond
	recallRetry   = time.Second
	recallMaximum = 8 * time.Second
)

// recall tells managers that were lost when the cluster was recovered, and return, that this manager leads. They may have a majority of their
// own and lead a cluster of the past: as followers they send their agents here, where they are workers, and get a worker's certificate; with
// that their old log goes. Then they are managers again (dispatcher). It works with managers of every version.
func (m *Manager) recall(ctx context.Context, node *consensus.Node) error {
	w := m.store.Watch(store.KindNode)
	defer w.Close()
	type peer struct{ id, addr string }
	told := map[peer]context.CancelFunc{}
	ended := make(chan struct{})
	running := 0
	for {
		former := map[peer]bool{}
		m.store.View(func(tx store.ReadTx) {
			for _, n := range tx.Nodes() {
				if n.WasManager && n.RpcAddr != "" {
					former[peer{n.Id, n.RpcAddr}] = true
				}
			}
		})
		for p, stop := range told {
			if !former[p] {
				stop()
				delete(told, p)
			}
		}
		for p := range former {
			if told[p] == nil {
				one, stop := context.WithCancel(ctx)
				told[p] = stop
				running++
				go func() {
					m.depose(one, node, p.id, p.addr)
					ended <- struct{}{}
				}()
			}
		}
		select {
		case <-ctx.Done():
			for ; running > 0; running-- {
				<-ended
			}
			return nil
		case <-ended:
			running--
		case <-w.C():
			w.Take()
		}
	}
}

// returned notes that a manager of an earlier generation showed itself: it is told at once.
func (m *Manager) returned() {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.contact)
	m.contact = make(chan struct{})
}

func (m *Manager) nextContact() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.contact
}

// depose keeps one manager of an earlier generation from leading or following another leader, until ctx is done.
func (m *Manager) depose(ctx context.Context, node *consensus.Node, id, addr string) {
	term, pause := uint64(0), recallRetry
	follows := false
	for {
		contact := m.nextContact()
		known, err := node.Depose(id, addr, term)
		switch {
		case err != nil:
			follows, pause = false, max(recallRetry, min(2*pause, recallMaximum))
		case known > max(term, node.Term()):
			term, pause = known+1, 0
		default:
			if !follows {
				m.log.Info("a manager from before the recovery returned and stands down", "peer", id, "addr", addr)
			}
			follows, pause = true, recallStep
		}
		if follows {
			contact = nil // it tries until it is a worker
		}
		t := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			t.Stop()
			return
		case <-contact:
			t.Stop()
		case <-t.C:
		}
	}
}
