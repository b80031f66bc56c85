package control_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/dispatcher"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// routedSpec is of the stack that its name begins with.
func routedSpec(name, routes, more string) []byte {
	stack, _, _ := strings.Cut(name, "_")
	return fmt.Appendf(nil, `{"Name":%q,"Labels":{%q:%q,"skein.routes":%q},"TaskTemplate":{"ContainerSpec":{"Image":"web"}}%s}`, name, api.StackLabel, stack, routes, more)
}

// routed creates a service, and looks for want in its warnings and error.
func (f *fixture) routed(name, routes, more, want string) {
	f.t.Helper()
	r, err := f.srv.CreateService(f.t.Context(), &api.CreateRequest{SpecJson: routedSpec(name, routes, more)})
	if got := fmt.Sprint(r.GetWarnings(), err); !strings.Contains(got, want) {
		f.t.Errorf("%s with %s: got %s, want %s", name, routes, got, want)
	}
}

func TestHTTPRoutesAreChecked(t *testing.T) {
	f := setup(t)
	f.network(`{"Name":"closed","Driver":"overlay","Internal":true}`)
	f.facts = []dispatcher.NodeFacts{{Hostname: "n1", NodeFacts: &api.NodeFacts{Ports: []*api.FactPort{{Protocol: "tcp", Port: 443, Holder: "nginx"}}}}}
	f.routed("old", "", `,"EndpointSpec":{"Ports":[{"PublishedPort":80,"TargetPort":80}]}`, "[] <nil>")
	f.routed("a_web", "www.a.test,*.b.test", "", `port 80 while service old publishes it routes are not served on port 443 of node n1 while "nginx" has it] <nil>`)
	f.routed("a_twin", "www.a.test", "", "service a_web has the route www.a.test too")
	f.routed("b_web", "www.a.test/api", "", `host www.a.test belongs to stack "a"`)
	f.routed("b_web", "*.a.test", "", `host www.a.test belongs to stack "a"`)
	f.routed("b_web", "x.b.test", "", `host *.b.test belongs to stack "a"`)
	f.routed("b_web", "x.b.test", "", "such as x.apps.b.test,")
	f.routed("b_web", "*.a.test", "", "such as *.apps.a.test,")
	f.routed("b_deeper", "x.apps.b.test,*.apps.a.test", "", "<nil>")
	f.routed("b_web", "c.test", `,"Networks":[{"Target":"closed"}]`, "add a network that is not internal")
	f.routed("b_web", "c.test", `,"Networks":[{"Target":"host"}]`, "cannot lead to network host")
	f.routed("b_web", "", `,"EndpointSpec":{"Ports":[{"PublishedPort":443,"TargetPort":80,"PublishMode":"host"}]}`, "serves the cluster's routes")
	f.routed("b_web", "b.test,api.a.test", "", "<nil>")
}

func TestHostIsKeptWhileAnUpdateMayRollBack(t *testing.T) {
	f := setup(t)
	f.routed("a_web", "a.test", "", "<nil>")
	_, err := f.srv.UpdateService(t.Context(), &api.UpdateRequest{Ref: "a_web", Version: f.service("a_web").Version.Index, SpecJson: routedSpec("a_web", "b.test", "")})
	f.ok(err)
	for _, step := range [][2]string{{"updating", `belongs to stack "a"`}, {"completed", "<nil>"}} {
		var rec *api.ServiceRecord
		f.st.View(func(tx store.ReadTx) { rec = proto.CloneOf(tx.ServiceByName("a_web").ServiceRecord) })
		rec.UpdateStatus = &api.UpdateStatus{State: step[0]}
		f.put(&api.Change{Kind: &api.Change_PutService{PutService: rec}})
		f.routed("b_web", "a.test", "", step[1])
	}
	_, err = f.srv.UpdateService(t.Context(), &api.UpdateRequest{Ref: "a_web", Version: f.service("a_web").Version.Index, Rollback: "previous"})
	if !strings.Contains(fmt.Sprint(err), `belongs to stack "b"`) {
		t.Errorf("rollback to a host that was given away: %v", err)
	}
}

// overtaking runs first between the check of the next write and its proposal.
type overtaking struct {
	*storetest.Loopback
	first func()
}

func (o *overtaking) Propose(ctx context.Context, txns []*api.Txn) (uint64, []error, error) {
	if first := o.first; first != nil {
		o.first = nil
		first()
	}
	return o.Loopback.Propose(ctx, txns)
}

func TestRaceForAHost(t *testing.T) {
	f := setup(t)
	o := &overtaking{Loopback: f.log}
	f.st.SetProposer(o)
	o.first = func() { f.routed("a_web", "a.test", "", "<nil>") }
	f.routed("b_web", "a.test", "", `belongs to stack "a"`)
	o.first = func() { f.routed("c_web", "c.test", "", "<nil>") }
	f.routed("b_web", "b.test", "", "<nil>")
}
