package logopts

import (
	"cmp"
	"maps"

	"github.com/moby/moby/api/types/container"
)

// unbounded is the value of max-size that keeps a log whole, however large it grows.
const unbounded = "-1"

// Defaults is how logs are kept of containers that do not say it. The zero value bounds them: a talkative container must not fill the disk.
type Defaults struct {
	Driver  string            // "" is json-file
	Options map[string]string // of Driver
}

// Check refuses a driver or options that no container could have.
func (d Defaults) Check() error {
	_, err := Parse(d.Fill(container.LogConfig{}))
	return err
}

// Fill completes a container's log settings. As with docker, the node's options hold for containers with the same driver, each unless the
// container has it.
func (d Defaults) Fill(lc container.LogConfig) container.LogConfig {
	lc = d.merge(lc)
	if d.AddsRotation(lc) {
		lc.Config["max-size"], lc.Config["max-file"] = "20m", "5"
	}
	return lc
}

// AddsRotation reports whether Fill bounds the log because neither the container nor the node does.
func (d Defaults) AddsRotation(lc container.LogConfig) bool {
	lc = d.merge(lc)
	_, size := lc.Config["max-size"]
	_, files := lc.Config["max-file"]
	return lc.Type == JSONFile && !size && !files
}

func (d Defaults) merge(lc container.LogConfig) container.LogConfig {
	driver := cmp.Or(d.Driver, JSONFile)
	lc.Type = cmp.Or(lc.Type, driver)
	options := map[string]string{}
	if lc.Type == driver {
		maps.Copy(options, d.Options)
	}
	maps.Copy(options, lc.Config)
	lc.Config = options
	return lc
}
