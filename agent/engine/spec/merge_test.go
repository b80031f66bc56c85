package spec

import (
	"fmt"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/blkiodev"
	"github.com/moby/moby/api/types/container"

	"skein/runtime/image"
)

func TestUnsetVariable(t *testing.T) {
	var img image.Image
	img.Config.Config.Env, img.Config.Config.Cmd = []string{"A=1", "B=2"}, []string{"x"}
	cfg, err := mergeImage(container.Config{Env: []string{"A"}, WorkingDir: "/w/"}, img)
	if err != nil || !slices.Equal(cfg.Env, []string{"B=2", "A"}) || cfg.WorkingDir != "/w" {
		t.Fatalf("%+v, %v", cfg, err)
	}
	if env := Env(cfg, "/", nil); slices.ContainsFunc(env, func(kv string) bool { return kv[0] == 'A' }) {
		t.Errorf("the process has %q", env)
	}
	if _, err := mergeImage(container.Config{Env: []string{"=x"}}, img); err == nil {
		t.Error("a variable without a name is accepted")
	}
}

func TestUpdateThrottles(t *testing.T) {
	type list = []*blkiodev.ThrottleDevice
	r := container.Resources{BlkioDeviceReadBps: list{{Path: "/a", Rate: 1}, {Path: "/b", Rate: 2}}}
	err := MergeLimits(&r, &container.Resources{BlkioDeviceReadBps: list{{Path: "/a", Rate: 3}}})
	if got := fmt.Sprint(r.BlkioDeviceReadBps); err != nil || got != "[/b:2 /a:3]" {
		t.Errorf("%s, %v", got, err)
	}
}
