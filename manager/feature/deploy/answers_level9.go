package deploy

import (
	"skein/manager/api/project"
	"skein/manager/feature/answers"
)

// comparison is what managers of feature level 9 have stored about the answers of one service.
type comparison struct {
	Old      []uint64                 `json:",omitempty"` // the revisions that served before the deploy
	Baseline answers.Count            `json:",omitzero"`  // of their clients' requests
	Tests    map[string]answers.Count `json:",omitempty"` // of their test requests, by route
	Closed   bool                     `json:",omitempty"` // the new version was let through
	Failure  *project.Cause           `json:",omitempty"`
}

// site returns what is stored about the answers of a deploy, whichever release has begun it. It is nil if they are not judged.
func (r *record) site() *answers.Record {
	if r.Site != nil {
		return r.Site
	}
	site := &answers.Record{Services: map[string]answers.Before{}, Routes: map[string]int{}}
	for _, st := range r.Steps {
		c := st.Answers
		if c == nil || c.Closed || len(c.Old) == 0 {
			continue
		}
		wasDown := c.Baseline.Failed >= answers.Fewest && c.Baseline.Failed == c.Baseline.Requests
		site.Services[st.Name] = answers.Before{Old: c.Old, Clients: c.Baseline, Down: wasDown}
		site.Unheard = append(site.Unheard, st.Name)
		for route, tests := range c.Tests {
			if tests.Failed < tests.Requests {
				site.Routes[route] = answers.UnknownStatus
			}
		}
		if c.Failure != nil {
			site.Fault = &answers.Fault{Cause: *c.Failure, Services: []string{st.Name}}
		}
	}
	if len(site.Services) == 0 {
		return nil
	}
	return site
}
