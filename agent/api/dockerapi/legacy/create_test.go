package legacy

import (
	"encoding/json"
	"testing"

	"github.com/moby/moby/api/types/container"
)

func TestMacAddress(t *testing.T) {
	const mac = "02:00:00:00:00:07"
	for more, endpoint := range map[string]string{ // no endpoint: refused
		`"Image":"a"`:                          "bridge",
		`"HostConfig":{"NetworkMode":"front"}`: "front",
		`"NetworkingConfig":{"EndpointsConfig":{"default":null}}`:                              "default",
		`"HostConfig":{"NetworkMode":"host"}`:                                                  "",
		`"NetworkingConfig":{"EndpointsConfig":{"bridge":{"MacAddress":"02:00:00:00:00:08"}}}`: "",
	} {
		var sent CreateRequest
		if err := json.Unmarshal([]byte(`{"MacAddress":"`+mac+`",`+more+`}`), &sent); err != nil {
			t.Fatal(err)
		}
		req, err := sent.Current()
		if ep := req.NetworkingConfig.EndpointsConfig[endpoint]; (err != nil) != (endpoint == "") || err == nil && (ep == nil || ep.MacAddress.String() != mac) {
			t.Errorf("%s: endpoint %q is %+v, error %v", more, endpoint, ep, err)
		}
	}
}

func TestNetworkDisabled(t *testing.T) {
	var sent CreateRequest
	sent.Config = &container.Config{NetworkDisabled: true}
	if req, err := sent.Current(); err != nil || !req.HostConfig.NetworkMode.IsNone() {
		t.Errorf("network mode %q, %v", req.HostConfig.NetworkMode, err)
	}
}
