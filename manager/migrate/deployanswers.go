package migrate

import (
	"encoding/json"
	"net/http"
	"slices"

	"skein/manager/store"
)

// answersBySite moves what release 0.9.0 stored about the answers of each service into the record of the whole site. It tells the next
// deploy that a version which still runs has failed, or was never judged.
var answersBySite = documentStep("answers-by-site", deployRecords, func(_ store.ReadTx, _ string, record fields) {
	steps := get[[]fields](record, "Steps")
	if !slices.ContainsFunc(steps, hasAnswers) {
		return
	}

	if site := siteOfSteps(steps); record["Site"] == nil && len(site.Services) > 0 {
		record.set("Site", site)
	}

	for _, st := range steps {
		delete(st, "Answers")
	}
	record.set("Steps", steps)
})

func hasAnswers(deployStep fields) bool { return deployStep["Answers"] != nil }

// serviceAnswers is the field Answers of a deploy's step.
type serviceAnswers struct {
	Old      []uint64                // the revisions that served before the deploy
	Baseline requestCount            // of their clients' requests
	Tests    map[string]requestCount // of their test requests, by route
	Closed   bool                    // the new version was let through
	Failure  json.RawMessage
}

type requestCount struct{ Requests, Failed uint64 }

// siteAnswers, serviceBefore and siteFault are the parts of a deploy's field Site that release 0.9.0 knew.
type siteAnswers struct {
	Services map[string]serviceBefore
	Routes   map[string]int `json:",omitempty"`
	Unheard  []string
	Fault    *siteFault `json:",omitempty"`
}

type serviceBefore struct {
	Old     []uint64
	Clients requestCount `json:",omitzero"`
	Down    bool         `json:",omitempty"`
}

type siteFault struct {
	Cause    json.RawMessage
	Services []string
}

const (
	// fewestFailures is how many failed requests it takes to count a service as down.
	fewestFailures = 5
	// unknownStatus stands for the status of a route that has answered, which release 0.9.0 did not store.
	unknownStatus = http.StatusBadRequest
)

func siteOfSteps(steps []fields) siteAnswers {
	site := siteAnswers{Services: map[string]serviceBefore{}, Routes: map[string]int{}}
	for _, st := range steps {
		service, answers := get[string](st, "Name"), get[serviceAnswers](st, "Answers")
		if answers.Closed || len(answers.Old) == 0 {
			continue
		}

		wasDown := answers.Baseline.Failed >= fewestFailures && answers.Baseline.Failed == answers.Baseline.Requests
		site.Services[service] = serviceBefore{Old: answers.Old, Clients: answers.Baseline, Down: wasDown}
		site.Unheard = append(site.Unheard, service)

		for route, tests := range answers.Tests {
			if tests.Failed < tests.Requests {
				site.Routes[route] = unknownStatus
			}
		}
		if answers.Failure != nil {
			site.Fault = &siteFault{Cause: answers.Failure, Services: []string{service}}
		}
	}
	return site
}
