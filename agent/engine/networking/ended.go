package networking

import "context"

// cleanEnded releases the endpoints of containers that have just ended. Their clean-up runs in the background, and a client that saw the exit
// may be faster.
func (nw *Service) cleanEnded(ctx context.Context, ref string) {
	l, err := nw.cfg.Local.Find(ref)
	if err != nil {
		return
	}
	for _, c := range nw.cfg.Containers.All() {
		if r := c.Record(); r.State.Active() || r.State.Clean || r.Networks[l.Name] == nil || c.Acquire() != nil {
			continue
		}
		_ = nw.cfg.Clean(context.WithoutCancel(ctx), c) // the background clean-up reports and retries
		c.Op.Unlock()
	}
}
