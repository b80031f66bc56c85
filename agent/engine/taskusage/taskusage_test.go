package taskusage

import (
	"reflect"
	"runtime"
	"testing"

	"github.com/moby/moby/api/types/container"

	"skein/manager/api/usagepb"
)

func TestChangeTo(t *testing.T) {
	const m = 1 << 20
	has := container.Resources{NanoCPUs: 5e8, Memory: 100 * m, MemorySwap: 200 * m, MemoryReservation: 20 * m}
	for _, c := range []struct {
		limits *usagepb.Limits
		want   container.Resources
		kept   bool
	}{
		{&usagepb.Limits{NanoCpus: 5e8, MemoryBytes: 100 * m, MemoryReservationBytes: 20 * m}, container.Resources{}, false},
		{&usagepb.Limits{MemoryBytes: 300 * m}, container.Resources{Memory: 300 * m, MemorySwap: 600 * m}, false},
		{&usagepb.Limits{MemoryBytes: 60 * m, FixedSwap: true}, container.Resources{Memory: 60 * m, MemorySwap: 160 * m}, false},
		{&usagepb.Limits{MemoryBytes: 52 * m, MemoryReservationBytes: 30 * m}, container.Resources{MemoryReservation: 30 * m}, true},
		{&usagepb.Limits{NanoCpus: 1e15}, container.Resources{NanoCPUs: int64(runtime.NumCPU()) * 1e9}, false},
	} {
		if got, kept := changeTo(&has, c.limits, 50*m); !reflect.DeepEqual(got, c.want) || (kept != nil) != c.kept {
			t.Errorf("%v with 50 MiB in use: %+v, %v", c.limits, got, kept)
		}
	}
}
