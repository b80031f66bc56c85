package backup

import (
	"maps"
	"slices"

	"skein/manager/api/setting"
	"skein/manager/api/volume"
)

// Settings has the values below a key "backup" of a Compose file, by their keys. It is a stored format.
type Settings map[string]string

// anyVolume stands for the name of a volume in the settings of a stack.
const anyVolume = "*"

// SettingsOff returns what "backup: off" stands for.
func SettingsOff() Settings { return Settings{volume.KeyEnabled: Off} }

// SettingsByVolume returns the settings in the labels of a service, including those that say "off".
func SettingsByVolume(labels map[string]string) map[string]Settings {
	byVolume := map[string]Settings{}
	for label, value := range labels {
		name, key, ok := volume.SplitLabel(label, Label)
		if !ok {
			continue
		}
		if byVolume[name] == nil {
			byVolume[name] = Settings{}
		}
		byVolume[name][key] = value
	}
	return byVolume
}

// IsOff reports whether the settings ask for no backups.
func (s Settings) IsOff() bool { return setting.IsOff(s[volume.KeyEnabled]) }

// Labels returns the labels that give a volume these settings.
func (s Settings) Labels(volumeName string) map[string]string {
	labels := map[string]string{}
	for key, value := range s {
		labels[Label+"."+volumeName+"."+key] = value
	}
	return labels
}

// Policy returns what the settings mean for a volume. It has no target if they are empty or off.
func (s Settings) Policy(volumeName string) Policy { return policyOf(s.Labels(volumeName), volumeName) }

// WithoutCommands returns the settings that suit any service, which are those that a whole stack may have.
func (s Settings) WithoutCommands() Settings {
	general := append(setting.Keys(setting.File, Label), volume.KeyEnabled)
	rest := maps.Clone(s)
	maps.DeleteFunc(rest, func(key, _ string) bool { return !slices.Contains(general, key) })
	return rest
}

// ForStack checks the settings at the top of a file, and returns them in their stored form.
func (s Settings) ForStack() (Settings, error) {
	if s.IsOff() && len(s) == 1 {
		return SettingsOff(), nil
	}
	labels := map[string]string{}
	for key, value := range s {
		labels[Label+"."+key] = value
	}
	if err := setting.Check(setting.File, labels); err != nil {
		return nil, err
	}
	// The rules between the keys are those of any volume.
	labels = s.Labels(anyVolume)
	setting.Normalize(setting.Service, labels)
	if err := policyOf(labels, anyVolume).check(labels); err != nil {
		return nil, err
	}
	return SettingsByVolume(labels)[anyVolume], nil
}
