package routes

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/feature"
)

// reportLater sends a report after a second.
func reportLater(t *testing.T, p *Proxies, node string, r route.Report) *api.ProxyAdvice {
	time.Sleep(time.Second)
	b, _ := json.Marshal(r)
	advice, err := p.ReportProxy(t.Context(), &api.ProxyReport{NodeId: node, Json: b})
	if err != nil {
		t.Fatal(err)
	}
	return advice
}

func TestLastNodeStaysInRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := leading(t)
		for _, step := range []struct {
			what, node  string
			report      route.Report
			othersServe bool
		}{
			{"no other has reported", nodeA, route.Report{}, false},
			{"both are well", nodeB, route.Report{}, true},
			{"the other may have died", nodeA, route.Report{CutOff: true}, false},
			{"the other is cut off", nodeB, route.Report{}, false},
			{"the other has proved alive", nodeA, route.Report{CutOff: true}, true},
			{"the last sound one shuts down", nodeB, route.Report{Retiring: true}, false},
			{"the other shuts down", nodeA, route.Report{CutOff: true}, false},
		} {
			if got := reportLater(t, p, step.node, step.report).OthersServe; got != step.othersServe {
				t.Errorf("%s: others serve: %v", step.what, got)
			}
		}
	})
}

func TestComparisonEndsUnlessRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := leading(t)
		p.Comparing(serviceID, []uint64{3})
		if got := reportLater(t, p, nodeA, route.Report{}).Comparisons[serviceID]; !slices.Equal(got.GetOldRevisions(), []uint64{3}) {
			t.Errorf("got %v", got)
		}
		time.Sleep(comparisonLife)
		if got := reportLater(t, p, nodeA, route.Report{}).Comparisons; len(got) > 0 {
			t.Errorf("still got %v", got)
		}
	})
}

func TestEjectedTaskIsListedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := leading(t)
		for _, want := range [][]route.Ejection{{{Task: "t1", Symptom: route.SymptomSlow}}, nil} {
			for _, node := range []string{nodeA, nodeB} {
				reportLater(t, p, node, route.Report{Services: map[string]route.ServiceReport{serviceID: {Ejected: want}}})
			}
			if list, _ := p.list(t.Context(), feature.Request{}); !slices.Equal(list[0].Ejected, want) {
				t.Errorf("got %v, want %v", list[0].Ejected, want)
			}
		}
	})
}

func TestAllNodesHearOfAnAwaitedDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _ := leading(t)
		for _, step := range []struct {
			what, node string
			service    route.ServiceReport
			want       bool
		}{
			{"a socket is open", nodeA, route.ServiceReport{InFlight: 1}, false},
			{"a test request is held", nodeB, route.ServiceReport{Held: 1}, false},
			{"a visitor is held", nodeB, route.ServiceReport{Held: 1, AwaitsDrain: true}, true},
			{"the socket's node hears of it", nodeA, route.ServiceReport{InFlight: 1}, true},
			{"nobody has repeated it", nodeA, route.ServiceReport{InFlight: 1}, false},
		} {
			advice := reportLater(t, p, step.node, route.Report{Services: map[string]route.ServiceReport{serviceID: step.service}})
			if got := slices.Contains(advice.AwaitedDrains, serviceID); got != step.want {
				t.Errorf("%s: the drain is named: %v, want %v", step.what, got, step.want)
			}
		}
	})
}
