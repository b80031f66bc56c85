// Package logopts reads the options that say how the log of a container is kept and what is shown with its lines. Logs themselves are written and
// read by runtime/logs.
package logopts

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	units "github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/manager/api/remotelog"
	"skein/runtime"
	"skein/runtime/errkind"
	"skein/runtime/logs"
)

// The log drivers that keep logs on the node; "none" keeps nothing. Package remotelog has the others.
const (
	JSONFile = "json-file"
	Local    = "local"
	None     = "none"
)

// Drivers lists all log drivers but none.
func Drivers() []string { return append([]string{JSONFile, Local}, remotelog.Drivers()...) }

// Plan is what a container's log options mean.
type Plan struct {
	driver      string
	maxSize     int64
	maxFiles    int
	compress    bool
	nonBlocking bool
	buffer      int64
}

// logOptions are the options that docker's drivers of these names know; those of json-file on the second line add details to lines.
var logOptions = map[string][]string{
	JSONFile: {"max-size", "max-file", "compress", "mode", "max-buffer-size",
		"labels", "labels-regex", "env", "env-regex", "tag"},
	Local: {"max-size", "max-file", "compress", "mode", "max-buffer-size"},
	None:  nil,
}

// Parse reads a container's log options; what it refuses is refused when the container is created.
func Parse(lc container.LogConfig) (Plan, error) {
	if remotelog.Is(lc.Type) {
		return parseRemote(lc)
	}
	p := Plan{driver: lc.Type, maxFiles: 1}
	switch lc.Type {
	case "":
		p.driver = JSONFile
	case Local: // docker's defaults
		p.maxSize, p.maxFiles, p.compress = 20<<20, 5, true
	}
	known, ok := logOptions[p.driver]
	if !ok {
		return p, errkind.Invalid("logger: no log driver named '%s' is registered", lc.Type)
	}
	for k, v := range lc.Config {
		if !slices.Contains(known, k) {
			return p, errkind.Invalid("unknown log opt '%s' for %s log driver", k, p.driver)
		}
		if err := p.set(k, v); err != nil {
			return p, err
		}
	}
	switch {
	case lc.Config["max-buffer-size"] != "" && !p.nonBlocking:
		return p, errkind.Invalid("logger: max-buffer-size option is only supported with 'mode=non-blocking'")
	case p.driver == JSONFile && p.compress && (p.maxFiles < 2 || p.maxSize == 0):
		return p, errkind.Invalid("compress cannot be true when max-file is less than 2 or max-size is not set")
	}
	return p, nil
}

// parseRemote returns the plan of the cache from which lines are sent to a collector.
func parseRemote(lc container.LogConfig) (Plan, error) {
	cache, details, err := remotelog.Split(lc.Type, lc.Config)
	if err != nil {
		return Plan{}, errkind.Invalid("%v", err)
	}
	if _, err := Parse(container.LogConfig{Type: JSONFile, Config: details}); err != nil {
		return Plan{}, err
	}
	return Parse(container.LogConfig{Type: Local, Config: cache})
}

func (p *Plan) set(k, v string) (err error) {
	switch k {
	case "max-size":
		if v == unbounded {
			p.maxSize = 0
		} else if p.maxSize, err = units.RAMInBytes(v); err != nil || p.maxSize <= 0 {
			return errkind.Invalid("invalid log option max-size=%q: want a positive size such as 10m", v)
		}
	case "max-file":
		if p.maxFiles, err = strconv.Atoi(v); err != nil || p.maxFiles < 1 || p.maxFiles > 1000 {
			return errkind.Invalid("invalid log option max-file=%q: want 1 to 1000", v)
		}
	case "compress":
		if p.compress, err = strconv.ParseBool(v); err != nil {
			return errkind.Invalid("invalid log option compress=%q: want true or false", v)
		}
	case "mode":
		if v != "" && v != "blocking" && v != "non-blocking" {
			return errkind.Invalid("logger: logging mode not supported: %s", v)
		}
		p.nonBlocking = v == "non-blocking"
	case "max-buffer-size":
		if p.buffer, err = units.RAMInBytes(v); err != nil || p.buffer < 64<<10 || p.buffer > 1<<30 {
			return errkind.Invalid("invalid log option max-buffer-size=%q: want a size from 64k to 1g", v)
		}
	case "labels-regex", "env-regex":
		if _, err := regexp.Compile(v); err != nil {
			return errkind.Invalid("invalid log option %s=%q: %v", k, v, err)
		}
	case "tag":
		if _, err := expandTag(v, record.Container{Config: &container.Config{}}); err != nil {
			return errkind.Invalid("invalid log option tag=%q: %v", v, err)
		}
	}
	return nil
}

// Apply makes the supervisor write the log.
func (p Plan) Apply(cfg *runtime.Config, path string) {
	if p.driver == None {
		return
	}
	cfg.LogPath, cfg.LogMaxSize, cfg.LogMaxFiles, cfg.LogCompress = path, p.maxSize, p.maxFiles, p.compress
	cfg.LogNonBlocking, cfg.LogBufferSize = p.nonBlocking, p.buffer
	if p.driver == Local {
		cfg.LogFormat = logs.Local
	}
}

// Path returns the file that docker logs reads; it is empty when there is nothing to read.
func Path(dir string, r record.Container) string {
	if off, _ := strconv.ParseBool(r.HostConfig.LogConfig.Config["cache-disabled"]); off {
		return ""
	}
	return File(dir, r)
}

// File returns where the log of a container is written that has its files in dir; it is empty when none is kept.
func File(dir string, r record.Container) string {
	if remotelog.Is(r.HostConfig.LogConfig.Type) {
		return filepath.Join(dir, "container-cached.log")
	}
	switch r.HostConfig.LogConfig.Type {
	case None:
		return ""
	case Local:
		return filepath.Join(dir, "local-log")
	}
	return filepath.Join(dir, r.ID+"-json.log")
}

// Details are what "docker logs --details" shows before each line: labels, variables and tag that the log options chose.
func Details(r record.Container) map[string]string {
	o := r.HostConfig.LogConfig.Config
	out := map[string]string{}
	pick := func(option string, all map[string]string) {
		for name := range strings.SplitSeq(o[option], ",") {
			if v, ok := all[name]; ok {
				out[name] = v
			}
		}
		if re, err := regexp.Compile(o[option+"-regex"]); err == nil && o[option+"-regex"] != "" {
			for k, v := range all {
				if re.MatchString(k) {
					out[k] = v
				}
			}
		}
	}
	pick("labels", r.Config.Labels)
	env := map[string]string{}
	for _, kv := range r.Config.Env {
		if k, v, ok := strings.Cut(kv, "="); ok {
			env[k] = v
		}
	}
	pick("env", env)
	if o["tag"] != "" {
		if tag, err := expandTag(o["tag"], r); err == nil {
			out["tag"] = tag
		}
	}
	return out
}

// expandTag fills in the template of the option tag.
func expandTag(tag string, r record.Container) (string, error) {
	image := strings.TrimPrefix(r.Image, "sha256:")
	return api.ExpandLogTag(tag, map[string]any{
		"ID": r.ID[:min(12, len(r.ID))], "FullID": r.ID, "Name": r.Name, "ImageID": image[:min(12, len(image))], "ImageFullID": r.Image,
		"ImageName": r.Config.Image, "DaemonName": "skein",
		"ContainerID": r.ID, "ContainerName": "/" + r.Name, "ContainerImageID": r.Image, "ContainerImageName": r.Config.Image, "ContainerLabels": r.Config.Labels,
	})
}
