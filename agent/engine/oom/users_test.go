package oom

import (
	"testing"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/manager/api/checkup"
)

func TestLargestUsers(t *testing.T) {
	running := []struct {
		stack, service string
		mebibytes      int64
	}{{"shop", "shop_web", 100}, {"shop", "shop_web", 100}, {"bank", "bank_db", 150}, {"", "", 120}, {"shop", "shop_cron", 1}}

	tests := []struct{ name, stack, want string }{
		{"for an admin", "", "shop_web 200MiB in 2 containers, bank_db 150MiB, standalone 120MiB"},
		{"for a stack", "shop", "other apps 270MiB in 2 containers, shop_web 200MiB in 2 containers, shop_cron 1MiB"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var measured checkup.MemoryUsers
			for _, c := range running {
				labels := map[string]string{api.StackLabel: c.stack, "com.docker.swarm.service.name": c.service}
				name := userName(record.Container{Name: "standalone", Config: &container.Config{Labels: labels}}, test.stack)
				measured = append(measured, checkup.MemoryUser{Name: name, Containers: 1, Bytes: c.mebibytes << 20})
			}
			if got := largest(measured).String(); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
