package dns

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	maxFailures = 8 // names of a container
	failureLife = 5 * time.Minute
	maxEnded    = 64 // containers whose failures outlive them: one may be why it ended
)

type failure struct {
	name string
	at   time.Time
}

// failures are the names for which a container's last question got no IPv4 address.
type failures struct {
	id   string
	mu   sync.Mutex
	list []failure
}

// noting records how questions end.
type noting struct {
	dns.ResponseWriter
	*failures
}

// WriteMsg implements dns.ResponseWriter.
func (n noting) WriteMsg(m *dns.Msg) error {
	if len(m.Question) == 1 && m.Question[0].Qtype == dns.TypeA {
		name := strings.TrimSuffix(m.Question[0].Name, ".")
		n.mu.Lock()
		if n.list = slices.DeleteFunc(n.list, func(f failure) bool { return f.name == name }); m.Rcode != dns.RcodeSuccess {
			n.list = append(n.list[max(0, len(n.list)-maxFailures+1):], failure{name, time.Now()})
		}
		n.mu.Unlock()
	}
	return n.ResponseWriter.WriteMsg(m)
}

func (f *failures) names() (names []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, failed := range f.list {
		if time.Since(failed.at) < failureLife {
			names = append(names, failed.name)
		}
	}
	return names
}

// Failed lists the names that a container could not resolve lately, also if it has just ended.
func (s *Server) Failed(id string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.boxes[id]; b != nil {
		return b.failed.names()
	}
	for _, f := range slices.Backward(s.ended) {
		if f.id == id {
			return f.names()
		}
	}
	return nil
}
