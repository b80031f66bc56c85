package stack

import (
	"os"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/mount"
)

func (c *converter) mounts() (list []mount.Mount) {
	for _, v := range c.Volumes {
		m := mount.Mount{Type: mount.Type(v.Type), Source: v.Source, Target: v.Target, ReadOnly: v.ReadOnly, Consistency: mount.Consistency(v.Consistency)}
		switch declared, named := c.project.Volumes[v.Source]; {
		case named && (m.Type == mount.TypeCluster || m.Type == mount.TypeVolume && isClusterVolume(declared)):
			if m.Type, m.Source = mount.TypeCluster, declared.Name; orZero(v.Volume).NoCopy || orZero(v.Volume).Subpath != "" {
				c.refuse("a cluster volume has neither nocopy nor subpath", "volumes")
			}
		case m.Type == mount.TypeVolume:
			m.Source, m.VolumeOptions = c.project.Volumes[v.Source].Name, c.volumeOptions(v)
		case v.Bind != nil:
			m.BindOptions = &mount.BindOptions{
				Propagation: mount.Propagation(v.Bind.Propagation), CreateMountpoint: bool(v.Bind.CreateHostPath), NonRecursive: v.Bind.Recursive == "disabled",
				ReadOnlyNonRecursive: v.Bind.Recursive == "writable", ReadOnlyForceRecursive: v.Bind.Recursive == "readonly",
			}
		case v.Tmpfs != nil:
			m.TmpfsOptions = &mount.TmpfsOptions{SizeBytes: int64(v.Tmpfs.Size), Mode: os.FileMode(v.Tmpfs.Mode)}
		case v.Image != nil:
			m.ImageOptions = &mount.ImageOptions{Subpath: v.Image.SubPath}
		}
		list = append(list, m)
	}
	for _, text := range c.Tmpfs {
		target, options, _ := strings.Cut(text, ":")
		o := &mount.TmpfsOptions{}
		for option := range strings.FieldsFuncSeq(options, func(r rune) bool { return r == ',' }) {
			o.Options = append(o.Options, strings.SplitN(option, "=", 2))
		}
		list = append(list, mount.Mount{Type: mount.TypeTmpfs, Target: target, TmpfsOptions: o})
	}
	return list
}

func (c *converter) volumeOptions(v types.ServiceVolumeConfig) *mount.VolumeOptions {
	own := orZero(v.Volume)
	o := &mount.VolumeOptions{NoCopy: own.NoCopy, Subpath: own.Subpath, Labels: own.Labels}
	if declared, named := c.project.Volumes[v.Source]; named && !bool(declared.External) {
		o.Labels = c.stack.labels(own.Labels.Clone().Merge(types.Mapping(declared.Labels)))
		if declared.Driver != "" || declared.DriverOpts != nil {
			o.DriverConfig = &mount.Driver{Name: declared.Driver, Options: declared.DriverOpts}
		}
	}
	return o
}
