package allocator

import (
	"slices"
	"testing"

	"skein/manager/api"
)

func TestPublishedPorts(t *testing.T) {
	type ports = []*api.PortConfig
	ingress := &api.PortConfig{Target: 80, Published: 8080}
	udp := &api.PortConfig{Target: 80, Published: 8080, Protocol: "udp"}
	host := &api.PortConfig{Target: 80, Published: 8080, Mode: ModeHost}
	dynamic := &api.PortConfig{Target: 80}
	firstDynamic := &api.PortConfig{Target: 81, Published: 30000}

	tests := []struct {
		name          string
		ofOther       ports    // what another service publishes
		before, asked ports    // of this service
		want          []uint32 // nil if the request is refused
	}{
		{name: "a free port", asked: ports{ingress}, want: []uint32{8080}},
		{name: "the port of another service", ofOther: ports{ingress}, asked: ports{ingress}},
		{name: "its own port again", before: ports{ingress}, asked: ports{ingress}, want: []uint32{8080}},
		{name: "the same number with UDP", ofOther: ports{ingress}, asked: ports{udp}, want: []uint32{8080}},
		{name: "two services in host mode", ofOther: ports{host}, asked: ports{host}, want: []uint32{8080}},
		{name: "host mode on an ingress port", ofOther: ports{ingress}, asked: ports{host}},
		{name: "ingress mode on a host port", ofOther: ports{host}, asked: ports{ingress}},
		{name: "the lowest free dynamic port", ofOther: ports{dynamic}, asked: ports{dynamic}, want: []uint32{30001}},
		{name: "named ports are claimed first", asked: ports{dynamic, firstDynamic}, want: []uint32{30001, 30000}},
		{name: "an update keeps a dynamic port", before: ports{dynamic, firstDynamic}, asked: ports{dynamic}, want: []uint32{30001}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			state := New(&Journal{}, nil, nil)
			if _, _, err := state.SetService(ServiceRequest{ID: "other", Ports: test.ofOther}, nil, nil, 0); err != nil {
				t.Fatal(err)
			}
			_, held, err := state.SetService(ServiceRequest{ID: "web", Ports: test.before}, nil, nil, 0)
			if err != nil {
				t.Fatal(err)
			}

			_, published, err := state.SetService(ServiceRequest{ID: "web", Ports: test.asked}, nil, held, 0)

			var got []uint32
			for _, port := range published {
				got = append(got, port.Published)
			}
			wantError := test.want == nil
			if !slices.Equal(got, test.want) || (err != nil) != wantError {
				t.Errorf("got %v and error %v, want %v", got, err, test.want)
			}
		})
	}
}
