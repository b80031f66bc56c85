package stack

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/go-units"
	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api/volume"
)

// clusterSpec is the key under a volume that makes it a cluster volume, with the keys that "docker stack" knows.
const clusterSpec = "x-cluster-spec"

type clusterSettings struct {
	Group      string
	AccessMode struct {
		Scope       docker.Scope
		Sharing     docker.SharingMode
		MountVolume struct {
			FsType     string   `json:"fs_type"`
			MountFlags []string `json:"mount_flags"`
		} `json:"mount_volume"`
		BlockVolume *docker.TypeBlock `json:"block_volume"`
	} `json:"access_mode"`
	Topology      *docker.TopologyRequirement `json:"accessibility_requirements"`
	CapacityRange struct {
		Required any `json:"required_bytes"`
		Limit    any `json:"limit_bytes"`
	} `json:"capacity_range"`
	Secrets      []docker.Secret
	Availability docker.Availability
}

func isClusterVolume(v types.VolumeConfig) bool {
	_, is := v.Extensions[clusterSpec]
	return is
}

// declareClusterVolume has the services of a cluster volume ask for it by a label.
func (s *Stack) declareClusterVolume(p *types.Project, key string, v types.VolumeConfig) {
	path := []string{"volumes", key, clusterSpec}
	r := docker.CreateRequest{Name: v.Name, Driver: v.Driver, DriverOpts: v.DriverOpts, Labels: s.labels(v.Labels)}
	var err error
	if r.ClusterVolumeSpec, err = readClusterSpec(v.Extensions[clusterSpec]); err == nil {
		err = volume.Complete(&r)
	}
	if err != nil {
		s.refuse(err.Error(), path...)
		return
	}
	for i, ref := range r.ClusterVolumeSpec.Secrets {
		if secret, ours := p.Secrets[ref.Secret]; ours && !bool(secret.External) {
			s.refuse("the secret "+ref.Secret+" of a cluster volume outlives the stack: create it with \"skein secret create\", and declare it external", path...)
		} else if ours {
			r.ClusterVolumeSpec.Secrets[i].Secret = secret.Name
		}
	}
	text, _ := json.Marshal(r) // it has only what was decoded
	used := false
	for _, spec := range s.Services {
		for _, m := range volume.ClusterMounts(spec.TaskTemplate.ContainerSpec) {
			if m.Source == v.Name {
				spec.Labels[volume.LabelDeclared+"."+v.Name+".spec"], used = string(text), true
			}
		}
	}
	if !used {
		s.ignore(`no service of this deploy mounts the volume by its name: create the volumes of a group with "skein volume create"`, path...)
	}
}

func readClusterSpec(settings any) (*docker.ClusterVolumeSpec, error) {
	text, err := json.Marshal(settings)
	if err != nil {
		return nil, err
	}
	var c clusterSettings
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	decoder.UseNumber()
	if err := decoder.Decode(&c); err != nil {
		return nil, fmt.Errorf("%w: want group, access_mode, accessibility_requirements, capacity_range, secrets or availability, as in the manual", err)
	}
	a, size := c.AccessMode, &docker.CapacityRange{}
	for to, from := range map[*int64]any{&size.RequiredBytes: c.CapacityRange.Required, &size.LimitBytes: c.CapacityRange.Limit} {
		if from == nil {
			continue
		}
		if *to, err = units.RAMInBytes(fmt.Sprint(from)); err != nil {
			return nil, fmt.Errorf("capacity_range: %w: want a size such as 10G", err)
		}
	}
	return &docker.ClusterVolumeSpec{Group: c.Group, AccessibilityRequirements: c.Topology, CapacityRange: size, Secrets: c.Secrets, Availability: c.Availability,
		AccessMode: &docker.AccessMode{Scope: a.Scope, Sharing: a.Sharing, BlockVolume: a.BlockVolume, MountVolume: new(docker.TypeMount(a.MountVolume))}}, nil
}
