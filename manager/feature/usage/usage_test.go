package usage

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"reflect"
	"testing"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"skein/manager/api"
	"skein/manager/api/usagepb"
	"skein/manager/auth/authz"
)

func TestCountersBecomeRatesOfOwnTasks(t *testing.T) {
	var n node
	for _, c := range []struct {
		clock, cpu, memory int64
		want               map[string]Use
	}{
		{10, 100, 1, nil},
		{20, 105, 7, map[string]Use{"own": {CPUs: 0.5, MemoryBytes: 7}}},
		{20, 106, 7, nil},
		{30, 1, 7, nil},
		{31, 1 << 62, 1 << 62, map[string]Use{"own": {CPUs: maxCPUs, MemoryBytes: maxMemoryBytes}}},
		{40, 1 << 62, -1, nil},
	} {
		reply, got := &usagepb.SampleReply{}, map[string]Use{}
		for _, id := range []string{"own", "of another node"} {
			reply.Tasks = append(reply.Tasks, &usagepb.TaskSample{Id: id, ClockNanos: c.clock, CpuNanos: c.cpu, MemoryBytes: c.memory})
		}
		if n.take([]*usagepb.Task{{Id: "own"}}, reply, got); len(got)+len(c.want) > 0 && !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyTheNodeItselfIsBelieved(t *testing.T) {
	id := api.NodeIDFor("c", []byte("key"))
	cert := &x509.Certificate{Subject: pkix.Name{CommonName: id, Organization: []string{"c"}, OrganizationalUnit: []string{api.CertRole(api.RoleWorker)}}}
	p := peer.Peer{AuthInfo: credentials.TLSInfo{State: tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}}}
	if own, other, none := authz.IsNode(p, id), authz.IsNode(p, "other"), authz.IsNode(peer.Peer{}, id); !own || other || none {
		t.Errorf("itself %v, another %v, no certificate %v", own, other, none)
	}
}
