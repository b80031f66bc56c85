package volumes

import (
	"cmp"
	"maps"
	"slices"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/store"
)

// leftSettings has a document for each volume whose backup settings have outlived their service. It goes with the volume's data.
const leftSettings store.Collection[LeftSettings] = "volume-settings"

// LeftSettings are the backup settings that a removed service had for a volume.
type LeftSettings struct {
	Volume         string
	Source         string // the volume as the service named it, perhaps by a template
	Stack, Service string
	Backup         backup.Settings
}

// AllLeftSettings returns those of all volumes.
func AllLeftSettings(tx store.ReadTx) (list []LeftSettings) {
	for _, doc := range leftSettings.List(tx, "") {
		list = append(list, doc.Value)
	}
	return list
}

// Forget returns the change that ends the settings.
func (l LeftSettings) Forget() *api.Change { return leftSettings.Delete(prefixOf(l.Volume)) }

// LeaveSettings returns the changes that leave the backup settings of services with their data. They belong in the transaction that
// removes the services.
func LeaveSettings(tx store.ReadTx, removed ...*store.Service) (changes []*api.Change) {
	byVolume := map[string]LeftSettings{}
	for _, svc := range OldestFirst(removed) {
		// A record that does not decode must not keep a service from being removed.
		_ = store.Try(func() {
			for _, left := range Open(tx, nil).settingsOf(svc) {
				// As among services that exist, the oldest one that asks for backups counts.
				if earlier, taken := byVolume[left.Volume]; !taken || earlier.Backup.IsOff() {
					byVolume[left.Volume] = left
				}
			}
		})
	}
	for _, name := range slices.Sorted(maps.Keys(byVolume)) {
		changes = append(changes, leftSettings.Put(prefixOf(name), byVolume[name]))
	}
	return changes
}

// settingsOf returns what a service would leave with each volume that has data.
func (c *Catalog) settingsOf(svc *store.Service) (list []LeftSettings) {
	bySource := backup.SettingsByVolume(svc.Spec.Labels)
	if len(bySource) == 0 {
		return nil
	}
	for _, cp := range c.All() {
		source := cp.NeedOf(svc).source
		if settings := bySource[source]; settings != nil && cp.counts() {
			list = append(list, LeftSettings{Volume: cp.Name, Source: source, Stack: svc.Spec.Labels[api.StackLabel], Service: svc.Name, Backup: settings})
		}
	}
	return list
}

// NeedOf returns how a service mounts the volume of a copy. It is zero if the spec does not name the volume.
func (c *Copy) NeedOf(svc *store.Service) Need {
	for _, n := range allNeeds(svc.Spec, svc.Id, c.SlotOf(svc)) {
		if n.Name == c.Name {
			return n
		}
	}
	return Need{}
}

// SlotOf returns the lowest slot of a service that has started on a copy, or 1 if none has.
func (c *Copy) SlotOf(svc *store.Service) uint64 {
	if slots := c.Users[svc.Name]; len(slots) > 0 {
		return slots[0]
	}
	return 1
}

// Source is the volume as the spec names it, perhaps by a template.
func (n Need) Source() string { return n.source }

// ForgetReplacedSettings returns the changes that end the left settings which the labels of a service have replaced. Whatever changes
// the service calls it with the labels from before, or removing them would bring the left settings back into force.
func ForgetReplacedSettings(tx store.ReadTx, labels map[string]string) (changes []*api.Change) {
	own := backup.SettingsByVolume(labels)
	if len(own) == 0 {
		return nil
	}
	for _, left := range AllLeftSettings(tx) {
		if own[left.Source] != nil {
			changes = append(changes, left.Forget())
		}
	}
	return changes
}

// forgetSettingsOfDeleted returns the changes that end the left settings of the volumes whose last data this catalog has dropped.
func (c *Catalog) forgetSettingsOfDeleted() (changes []*api.Change) {
	for _, key := range slices.Sorted(maps.Keys(c.changed)) {
		if c.docs[key] != nil {
			continue
		}
		name := copies.Get(c.tx, key).Value.Name
		if c.tx.Document(leftSettings.ID(prefixOf(name))) != nil && len(c.Data(name)) == 0 {
			changes = append(changes, leftSettings.Delete(prefixOf(name)))
		}
	}
	return changes
}

// OldestFirst returns services in the order in which their settings for a volume count.
func OldestFirst(services []*store.Service) []*store.Service {
	return slices.SortedFunc(slices.Values(services), func(a, b *store.Service) int {
		return cmp.Or(cmp.Compare(a.Meta.GetCreated(), b.Meta.GetCreated()), cmp.Compare(a.Id, b.Id))
	})
}
