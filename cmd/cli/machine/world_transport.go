package machine

import (
	"net/http"
	"sync"
	"time"

	"skein/cmd/cli/remote"
)

// readTransports has one *http.Transport for each remote.Machine.
var readTransports sync.Map

// transportFor lets reads share a connection, because the planner polls and each connection starts a process on the machine.
// A write gets a new one: unlike a read, it cannot be sent again if a kept connection turns out to be closed.
func transportFor(login remote.Machine, method string) *http.Transport {
	if method != http.MethodGet {
		return &http.Transport{DialContext: login.Dial, DisableKeepAlives: true}
	}
	shared, _ := readTransports.LoadOrStore(login, &http.Transport{DialContext: login.Dial, IdleConnTimeout: 10 * time.Second})
	return shared.(*http.Transport)
}
