package spec

import (
	"cmp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/cdi"
	"skein/agent/engine/logopts"
	"skein/agent/engine/record"
	"skein/runtime/errkind"
	"skein/runtime/image"
)

// Runtime is the name of the one runtime.
const Runtime = "skein"

// Runtimes lists its names. Who asks for runc means the default.
func Runtimes() []string { return []string{Runtime, "runc", "io.containerd.runc.v2"} }

// Node is what the configuration of containers depends on beside their own records.
type Node struct {
	Hostname string
	StateDir string  // of the engine: user namespaces see what is below it through their maps
	UserNS   *IDMaps // when set, containers run in user namespaces unless they ask for the host's
	Log      logopts.Defaults
	CDI      cdi.Dirs
	// Find returns a container of this node by its name or id.
	Find func(ref string) (record.Container, error)
}

// Complete checks what a request wishes for the container r, and fills in what it leaves to the image, to this node and to docker's defaults.
func (n Node) Complete(r *record.Container, img image.Image) (warnings []string, err error) {
	cfg, err := mergeImage(*r.Config, img)
	if err != nil {
		return nil, err
	}
	hc := *r.HostConfig
	if _, ok := hc.Annotations[""]; ok {
		return nil, errkind.Invalid("invalid Annotations: the empty string is not permitted as an annotation key")
	}
	bindShortNames(cfg, &hc)
	if warnings, err = n.Check(&hc); err != nil {
		return nil, err
	}
	if err := checkSources(&hc); err != nil {
		return nil, err
	}
	if err := n.IdentifyJoins(&hc); err != nil {
		return nil, err
	}
	if cfg.Hostname, err = n.hostname(cfg.Hostname, r.ID, &hc); err != nil {
		return nil, err
	}
	r.Config, r.HostConfig = cfg, &hc
	return warnings, nil
}

// Check refuses by name what this engine cannot do, so that no wish is dropped in silence.
func (n Node) Check(hc *container.HostConfig) (warnings []string, err error) {
	if !slices.Contains(Runtimes(), cmp.Or(hc.Runtime, Runtime)) {
		return nil, errkind.Invalid("unknown or invalid runtime name: %s: skein has one runtime, also called runc: leave the option out", hc.Runtime)
	}
	if hc.Umask != nil && *hc.Umask > 0o777 {
		return nil, errkind.Invalid("invalid umask %#o: want at most 0777, which is 511 in JSON", *hc.Umask)
	}
	if err := checkSecurity(hc); err != nil {
		return nil, err
	}
	if err := checkDevices(hc); err != nil {
		return nil, err
	}
	if err := checkExtraHosts(hc.ExtraHosts); err != nil {
		return nil, err
	}
	if err := checkNamespaces(hc); err != nil {
		return nil, err
	}
	if err := n.checkUserns(hc); err != nil {
		return nil, err
	}
	if err := container.ValidateRestartPolicy(hc.RestartPolicy); err != nil {
		return nil, errkind.Invalid("%v", err)
	}
	if hc.AutoRemove && !hc.RestartPolicy.IsNone() {
		return nil, errkind.Conflict("conflicting options: cannot specify both --restart and --rm")
	}
	warnings, err = checkResources(hc)
	if err != nil {
		return nil, err
	}
	hc.LogConfig = n.Log.Fill(hc.LogConfig)
	if _, err := logopts.Parse(hc.LogConfig); err != nil {
		return nil, err
	}
	if err := checkMounts(hc); err != nil {
		return nil, err
	}
	return warnings, nil
}

// hostname is the wished name, or docker's default: of the node or the other container when its network is shared, else the short id.
func (n Node) hostname(wish, id string, hc *container.HostConfig) (string, error) {
	switch target, shared := strings.CutPrefix(string(hc.NetworkMode), "container:"); {
	case shared:
		if wish != "" {
			return "", errkind.Invalid("conflicting options: hostname and the network mode")
		}
		o, err := n.findJoined(target)
		if err != nil {
			return "", err
		}
		return o.Config.Hostname, nil
	case wish != "" && hc.UTSMode.IsHost():
		return "", errkind.Invalid("conflicting options: hostname and the UTS mode")
	case wish != "":
		return wish, nil
	case hc.NetworkMode == "host" || hc.UTSMode.IsHost():
		return n.Hostname, nil
	}
	return id[:12], nil
}
