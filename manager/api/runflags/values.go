package runflags

import (
	"encoding/csv"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/blkiodev"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"tags.cncf.io/container-device-interface/pkg/parser"
)

// Each function here returns the setter of one kind of flag.

type namespaceMode interface {
	~string
	Valid() bool
}

func mode[T namespaceMode](to *T) func(string) error {
	return func(v string) error {
		if *to = T(v); !(*to).Valid() {
			return errors.New("want a mode such as host")
		}
		return nil
	}
}

func list(to *[]string) func(string) error {
	return func(v string) error {
		*to = append(*to, v)
		return nil
	}
}

func securityOpt(hc *container.HostConfig) func(string) error {
	return func(v string) error {
		if v == "systempaths=unconfined" { // docker's command line translates this one
			hc.MaskedPaths, hc.ReadonlyPaths = []string{}, []string{}
		} else {
			hc.SecurityOpt = append(hc.SecurityOpt, v)
		}
		return nil
	}
}

func pairs(to *map[string]string, separator string) func(string) error {
	return func(v string) error {
		key, value, _ := strings.Cut(v, separator)
		if key == "" {
			return fmt.Errorf("want NAME%sVALUE", separator)
		}
		if *to == nil {
			*to = map[string]string{}
		}
		(*to)[key] = value
		return nil
	}
}

func size(to *int64) func(string) error {
	return func(v string) (err error) {
		if *to = -1; v != "-1" {
			*to, err = units.RAMInBytes(v)
		}
		return err
	}
}

func swappiness(hc *container.HostConfig) func(string) error {
	return func(v string) error {
		n, err := strconv.ParseInt(v, 10, 64)
		hc.MemorySwappiness = &n
		return err
	}
}

func throttle(to *[]*blkiodev.ThrottleDevice) func(string) error {
	return func(v string) error {
		dev, text, _ := strings.Cut(v, ":")
		rate, err := units.RAMInBytes(text)
		if err != nil || !path.IsAbs(dev) {
			return errors.New("want DEVICE:RATE, as /dev/sda:1000")
		}
		*to = append(*to, &blkiodev.ThrottleDevice{Path: dev, Rate: uint64(rate)})
		return nil
	}
}

func weight(hc *container.HostConfig) func(string) error {
	return func(v string) error {
		dev, text, _ := strings.Cut(v, ":")
		n, err := strconv.ParseUint(text, 10, 16)
		if err != nil || !path.IsAbs(dev) {
			return errors.New("want DEVICE:WEIGHT, as /dev/sda:200")
		}
		hc.BlkioWeightDevice = append(hc.BlkioWeightDevice, &blkiodev.WeightDevice{Path: dev, Weight: uint16(n)})
		return nil
	}
}

func expose(cfg *container.Config) func(string) error {
	return func(v string) error {
		ports, err := network.ParsePortRange(v)
		if err != nil {
			return err
		}
		if cfg.ExposedPorts == nil {
			cfg.ExposedPorts = network.PortSet{}
		}
		for p := range ports.All() {
			cfg.ExposedPorts[p] = struct{}{}
		}
		return nil
	}
}

func device(hc *container.HostConfig) func(string) error {
	return func(v string) error {
		if parser.IsQualifiedName(v) {
			hc.DeviceRequests = append(hc.DeviceRequests, container.DeviceRequest{Driver: "cdi", DeviceIDs: []string{v}})
			return nil
		}
		parts, access := strings.Split(v, ":"), "rwm"
		if last := len(parts) - 1; last > 0 && strings.Trim(parts[last], "rwm") == "" {
			parts, access = parts[:last], parts[last]
		}
		host, inside := parts[0], parts[len(parts)-1]
		if len(parts) > 2 || !path.IsAbs(host) || !path.IsAbs(inside) {
			return errors.New("want /HOST[:/CONTAINER][:rwm], or a CDI name such as vendor.com/gpu=0")
		}
		hc.Devices = append(hc.Devices, container.DeviceMapping{PathOnHost: host, PathInContainer: inside, CgroupPermissions: access})
		return nil
	}
}

func gpus(hc *container.HostConfig) func(string) error {
	return func(v string) error {
		fields, err := csv.NewReader(strings.NewReader(v)).Read()
		if err != nil {
			return err
		}
		r := container.DeviceRequest{Capabilities: [][]string{{"gpu"}}}
		for _, field := range fields {
			key, value, ok := strings.Cut(field, "=")
			if !ok {
				key, value = "count", key
			}
			switch n, _ := strconv.Atoi(value); {
			case key == "count" && value == "all":
				r.Count = -1
			case key == "count" && n > 0:
				r.Count = n
			case key == "device":
				r.DeviceIDs = strings.Split(value, ",")
			case key == "driver":
				r.Driver = value
			case key == "capabilities":
				r.Capabilities[0] = append(strings.Split(value, ","), "gpu")
			default:
				return errors.New("want all, a number, or device=ID")
			}
		}
		if r.Count != 0 && r.DeviceIDs != nil {
			return errors.New(`want a number or devices, not both: quote a list as '"device=0,1"'`)
		}
		if r.Count == 0 && r.DeviceIDs == nil {
			r.Count = 1
		}
		hc.DeviceRequests = append(hc.DeviceRequests, r)
		return nil
	}
}
