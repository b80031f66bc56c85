package unwritten

// Replace runs exchange, which puts the directory next in the place of dir. exchange is told whether dir has just been found unwritten,
// and may decline with an error. If dir was unwritten, it stays so with the files that next had before that call.
func (t *Tracker) Replace(dir, next string, exchange func(isUnwritten bool) error) error {
	tr, _ := t.find(dir)
	if tr == nil {
		return exchange(false)
	}
	tr.busy.Lock()
	defer tr.busy.Unlock()

	successor := baselineOfSuccessor(tr.baseline, next)
	if err := t.compare(tr); err != nil {
		t.dropOnError(tr, err)
		return exchange(false)
	}
	if err := t.announceSuccessor(tr, successor); err != nil {
		t.dropOnError(tr, err)
		return exchange(false)
	}

	err := exchange(true)
	t.dropOnError(tr, t.compare(tr)) // It watches whichever directory is there now.
	return err
}

// baselineOfSuccessor returns nil for a directory that cannot have a baseline, and so counts as written once it is in place.
func baselineOfSuccessor(current baseline, dir string) *baseline {
	s := &scan{maxEntries: maxEntries, mountPoints: current.MountPoints, watch: func(int, string) error { return nil }}
	root := identityOf(dir)
	if root == "" || s.run(dir) != nil {
		return nil
	}

	return &baseline{
		Format: format, Dir: current.Dir, Root: root,
		Contents: s.contentsDigest(), Inodes: s.inodesDigest(), MountPoints: current.MountPoints,
	}
}

// announceSuccessor stores both baselines, so that a crash before or after the exchange is no write. tr.busy is held.
func (t *Tracker) announceSuccessor(tr *tree, successor *baseline) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	both := tr.baseline
	both.Successor = successor
	if err := t.storeBaseline(tr, both); err != nil {
		return err
	}

	tr.copying = true
	t.unwatch(tr)
	return nil
}

// acceptSuccessor is for a tree that has another directory in its place. tr.busy is held.
func (t *Tracker) acceptSuccessor(tr *tree) error {
	successor := tr.baseline.Successor
	if successor == nil || identityOf(tr.dir) != successor.Root {
		return errReplaced
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	return t.storeBaseline(tr, *successor)
}
