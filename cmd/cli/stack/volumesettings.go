package stack

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
	"skein/manager/api/setting"
	"skein/manager/api/spelling"
	"skein/manager/api/volume"
)

// volumeKeys lists the keys of a volume's x-skein.
func volumeKeys() []string { return setting.Keys(setting.VolumeInFile, settingsRoot) }

// addVolumeSettings turns x-skein under volumes into labels of one service each: a volume is no object of the cluster until a task has it.
func (s *Stack) addVolumeSettings(p *types.Project) {
	for key, v := range sorted(p.Volumes) {
		if isClusterVolume(v) && !bool(v.External) {
			s.declareClusterVolume(p, key, v)
		}
		for label := range v.Labels {
			s.ignoreForeignLabel(setting.Volume, label, "volumes", key, "labels", label)
		}
		settings, path := v.Extensions[extension], []string{"volumes", key, extension}
		if settings != nil && object(settings) == nil {
			s.refuse("want the key "+strings.Join(volumeKeys(), " or "), path...)
		}
		for name, value := range sorted(object(settings)) {
			group := setting.Prefix + name
			switch path := append(slices.Clip(path), name); {
			case !slices.Contains(volumeKeys(), name):
				s.refuse("unknown key"+spelling.Hint(name, volumeKeys())+": a volume has "+strings.Join(volumeKeys(), " and "), path...)
			case setting.IsOff(labelValue(value)):
				s.endPolicy(group+"."+v.Name+"."+volume.KeyEnabled, v.Name, path)
			case len(object(value)) == 0:
				s.refuse("want off, or keys with values: "+strings.Join(setting.Keys(setting.Service, group+".VOLUME"), ", "), path...)
			default:
				s.addVolumeLabels(group+"."+v.Name+".", v.Name, object(value), path)
			}
		}
	}
}

// endPolicy says that a volume's backups or standby copy are to end. Managers apply that to whichever service has the settings.
func (s *Stack) endPolicy(label, name string, path []string) {
	users := s.volumeUsers(name)
	if len(users) == 0 {
		s.ignore("no service of this deploy mounts the volume", path...)
		return
	}
	s.Services[users[0]].Labels[label] = "off"
	s.settings[users[0]] = append(s.settings[users[0]], labelOrigin{label, path})
}

func (s *Stack) addVolumeLabels(prefix, name string, policy map[string]any, path []string) {
	users := s.volumeUsers(name)
	if named, ok := policy["service"]; ok {
		if users = []string{labelValue(named)}; !s.mounts(users[0], name, false) {
			s.refuse("no service of that name mounts the volume", append(path, "service")...)
			return
		}
	}
	switch {
	case len(users) == 0:
		s.ignore("no service of this deploy mounts the volume", path...)
		return
	case volume.IsTemplate(name) && !volume.HasLocal(s.Services[users[0]], name):
		s.refuse("a volume whose name is a template is only copied if it is local and each replica has its own, as with data-{{.Task.Slot}}", path...)
		return
	case !volume.HasLocal(s.Services[users[0]], name):
		s.refuse("it is no local volume: one with a driver or a device is not copied", path...)
		return
	case len(users) > 1 && (policy["dump"] != nil || policy["check"] != nil):
		s.refuse(`the command could run in `+strings.Join(users, " or ")+`: say which with "service"`, path...)
		return
	}
	labels := s.Services[users[0]].Labels
	for key, value := range sorted(policy) {
		label, path := prefix+key, append(slices.Clip(path), key)
		if key == "service" {
			continue
		}
		text := labelValue(value)
		if list, ok := value.([]any); ok { // a command
			words := []string{}
			for _, word := range list {
				words = append(words, labelValue(word))
			}
			encoded, _ := json.Marshal(words) // strings always encode
			text = string(encoded)
		}
		s.setLabel(users[0], labels, label, text, path)
	}
}

// volumeUsers returns the services whose volume it is most: those that keep running and write to it, if there are any.
func (s *Stack) volumeUsers(volume string) []string {
	var lasting, all []string
	for name, spec := range sorted(s.Services) {
		if !s.mounts(name, volume, false) {
			continue
		}
		all = append(all, name)
		if s.mounts(name, volume, true) && spec.Labels[project.LabelHook] == "" && spec.Mode.ReplicatedJob == nil && spec.Mode.GlobalJob == nil {
			lasting = append(lasting, name)
		}
	}
	if lasting != nil {
		return lasting
	}
	return all
}

func (s *Stack) mounts(service, volume string, writable bool) bool {
	spec := s.Services[service]
	return spec != nil && slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, func(m mount.Mount) bool {
		return m.Type == mount.TypeVolume && m.Source == volume && (!writable || !m.ReadOnly)
	})
}
