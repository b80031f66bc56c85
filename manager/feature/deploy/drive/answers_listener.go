package drive

import (
	"sync"

	"skein/manager/feature/answers"
)

// listener is what one leader has heard of the site of one deploy.
type listener struct {
	*answers.Site
	turn    chan struct{} // admits one pass at a time
	holders int           // guarded by the mutex of listeners

	stops map[string]orderedStop // by the id of the task; guarded by turn
}

// listeners lets the request that starts a deploy share a listener with the goroutine that drives it. Either may make the first pass.
type listeners struct {
	source   answers.Source
	mu       sync.Mutex
	byDeploy map[string]*listener
}

// hold returns the listener of a deploy. It ends when all holders have released it.
func (all *listeners) hold(deployID string) (_ *listener, release func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	l := all.byDeploy[deployID]
	if l == nil {
		l = &listener{Site: answers.NewSite(all.source), turn: make(chan struct{}, 1), stops: map[string]orderedStop{}}
		all.byDeploy[deployID] = l
	}
	l.holders++
	return l, func() {
		all.mu.Lock()
		l.holders--
		last := l.holders == 0
		if last {
			delete(all.byDeploy, deployID)
		}
		all.mu.Unlock()
		if last {
			l.Close()
		}
	}
}
