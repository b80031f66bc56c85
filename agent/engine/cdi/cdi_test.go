package cdi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
)

func TestResolve(t *testing.T) {
	known := []string{"amd.com/gpu=x", "nvidia.com/gpu=0", "nvidia.com/gpu=1", "nvidia.com/gpu=GPU-a", "nvidia.com/gpu=all", "other.com/fpga=0"}
	for want, r := range map[string]container.DeviceRequest{
		"[nvidia.com/gpu=all]":                {Driver: "nvidia", Count: -1},
		"[nvidia.com/gpu=0 nvidia.com/gpu=1]": {Driver: "nvidia", Count: 2},
		"[nvidia.com/gpu=GPU-a]":              {Driver: "nvidia.com", DeviceIDs: []string{"GPU-a"}},
		"[amd.com/gpu=x]":                     {Driver: "amd", Count: -1},
		"this node has 2":                     {Driver: "nvidia", Count: 3},
		"choose one":                          {Count: 1},
		"could not select device driver":      {Driver: "other", Count: 1},
	} {
		if got := fmt.Sprint(resolve(r, known)); !strings.Contains(got, want) {
			t.Errorf("%+v: %s, want %s", r, got, want)
		}
	}
}
