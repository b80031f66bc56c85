package plan

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/composekey"
	"skein/manager/api/cronjob"
	"skein/manager/api/hostaddr"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/specfields"
	"skein/manager/api/stackvolume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/runtime/packed"
)

// Summarize hides credentials in the changes between two revisions, unless hidden is nil, and then fills in Summary and Internal. files has
// the stack's project files by the names of their secrets. The digest of a plan must be taken before: it is the same for all clients.
func Summarize(changes []project.Change, from, to ledger.Revision, files map[string]File, hidden *redact.Values) {
	hideInOtherObjects(changes, from, to, hidden)

	namedByService := map[string]bool{} // paths of files
	for i, c := range changes {
		before, after := from.Services[c.Name].Spec, to.Services[c.Name].Spec
		if c.Kind == ledger.KindService && c.Action == project.Create && after != nil && cronjob.Is(after) {
			changes[i].Summary = []string{fmt.Sprintf("schedule %q", after.Labels[cronjob.LabelSchedule])}
		}
		if c.Kind != ledger.KindService || c.Action != project.Update || before == nil || after == nil {
			continue
		}

		was, is := from.ByNames(c.Name), to.ByNames(c.Name)
		showPackedAsBinds(was)
		showPackedAsBinds(is)
		changed := ledger.SpecChanges(was, is, hidden)
		login := slices.DeleteFunc(c.Fields, func(f project.Field) bool { return f.Path != ledger.FieldRegistryAuth })
		c.Fields = append(ledger.AsFields(changed), login...)
		changes[i].Fields = c.Fields

		if blankFoldersOfFiles(was)+blankFoldersOfFiles(is) > 0 {
			changed = ledger.SpecChanges(was, is, hidden)
		}
		changed = slices.DeleteFunc(changed, func(c specfields.Change) bool {
			return c.Path == "Labels."+store.LabelVolumeGroup && isDerivedGroup(c.Old, from) && isDerivedGroup(c.New, to)
		})
		summary := slices.Concat(describeSecrets(before, after, files), summarizeService(changed, before, after))
		if len(login) > 0 {
			summary = append(summary, "registry login changed")
		}

		// A service that is updated needs a reason.
		onlyRegroups := len(c.Fields) == 1 && c.Fields[0].Path == "Labels."+store.LabelVolumeGroup
		if len(summary) == 0 && onlyRegroups {
			summary = []string{"follows a change in how its data is shared"}
		} else if len(summary) == 0 {
			summary = []string{"the same settings, written differently"}
		}
		changes[i].Summary = summary
		changes[i].Internal = onlyDeployerDiffers(c)
		for _, ref := range slices.Concat(before.TaskTemplate.ContainerSpec.Secrets, after.TaskTemplate.ContainerSpec.Secrets) {
			namedByService[files[ref.SecretName].Path] = true
		}
		for inProject := range packedPaths(before, after) {
			namedByService[inProject] = true
		}
	}
	for i, c := range changes {
		switch {
		case c.Kind == ledger.KindService:
		case c.Kind == project.KindFile:
			changes[i].Internal = namedByService[c.Name]
		case c.Kind == store.KindSecret && files[c.Name].Path != "" && c.Action != project.Update:
			changes[i].Internal = true
		default:
			for _, f := range c.Fields {
				changes[i].Summary = append(changes[i].Summary, describeField(f))
			}
		}
	}
}

// onlyDeployerDiffers reports whether a change is nothing but the label that volumes get when a deployer, and not an admin, sends the files.
func onlyDeployerDiffers(c project.Change) bool {
	isOther := func(f project.Field) bool {
		return !strings.HasSuffix(f.Path, ".VolumeOptions.Labels."+stackvolume.Label)
	}
	return len(c.Tasks) == 0 && len(c.Fields) > 0 && !slices.ContainsFunc(c.Fields, isOther)
}

// isDerivedGroup reports whether nobody chose the name of a volume group: it is empty, or one that group.ownName gives.
func isDerivedGroup(group string, r ledger.Revision) bool {
	for name, s := range r.Services {
		if name == group || s.Spec != nil && slices.Contains(store.LocalVolumes(s.Spec), group) {
			return true
		}
	}
	return group == ""
}

// blankFoldersOfFiles clears each mount that replaceBind puts below the files of a folder or showPackedAsBinds has made, and returns their number.
func blankFoldersOfFiles(spec *swarm.ServiceSpec) (count int) {
	mounts := spec.TaskTemplate.ContainerSpec.Mounts
	for i, m := range mounts {
		isFolder := m.Type == mount.TypeTmpfs && m.TmpfsOptions != nil && m.TmpfsOptions.Mode == project.FolderMode && m.TmpfsOptions.SizeBytes == 1
		if isFolder || m.Type == project.MountFiles {
			mounts[i] = mount.Mount{}
			count++
		}
	}
	return count
}

// summarizeService describes all changes of a service but those of its secrets.
func summarizeService(changes specfields.Changes, before, after *swarm.ServiceSpec) (summary []string) {
	oldPorts, newPorts := describeOwnPorts(before, after), describeOwnPorts(after, before)
	if oldPorts != newPorts {
		summary = append(summary, fromTo("ports", oldPorts, newPorts))
	}

	var changed []project.Field
	for _, c := range changes {
		isPort := c.Kind == specfields.Port || strings.HasPrefix(c.Path, "Labels."+hostaddr.Label+".")
		switch {
		case c.Action == specfields.Respelled || isInternal(c.Path):
		case c.Action == specfields.Reordered:
			summary = append(summary, "order of "+nameOfList(c)+" changed")
		case c.Kind == specfields.Secret || isPort && oldPorts != newPorts:
		case c.Kind == specfields.Mount && c.Action != specfields.Edited:
			summary = append(summary, describeMount(c, changes))
		case c.Kind == specfields.Route && c.Action == specfields.Removed:
			summary = append(summary, "route "+c.Name+" removed")
		case changesExemption(c) && c.New != "":
			summary = append(summary, "route "+c.Name+" stays open during its host's maintenance")
		case changesExemption(c):
			summary = append(summary, "route "+c.Name+" closes during its host's maintenance")
		case c.IsInList && c.Kind != specfields.Variable && c.Action == specfields.Removed:
			summary = append(summary, describeRemovedEntry(c))
		default:
			changed = append(changed, project.Field{Path: ledger.ShownPath(c), Old: c.Old, New: c.New, Title: ledger.TitleOf(c)})
		}
	}
	summary = slices.Compact(summary) // Each option of an entry has given the same line.

	was, is := before.TaskTemplate.ContainerSpec, after.TaskTemplate.ContainerSpec
	changed = joinWords(changed, composekey.InContainer+"Command", max(len(was.Command), len(is.Command)))
	changed = joinWords(changed, composekey.InContainer+"Args", max(len(was.Args), len(is.Args)))
	for _, f := range changed {
		if f.Old+f.New != "" && !followsFromSource(f, changed) && !spellsOutDefault(f) {
			summary = append(summary, describeField(f))
		}
	}
	return summary
}

// changesExemption reports whether the route of a path gets or loses "maintenance: off". That is the default, but means more if written.
func changesExemption(c specfields.Change) bool {
	if c.Kind != specfields.Route || c.Option != ".maintenance" || !strings.Contains(c.Name, "/") {
		return false
	}

	label := route.Key(0, "maintenance")
	isOn := route.BeginsMaintenance(label, c.Old) || route.BeginsMaintenance(label, c.New)
	return !isOn && (c.Old == "" || c.New == "")
}

// nameOfList returns what a Compose file calls the list that a change belongs to.
func nameOfList(c specfields.Change) string {
	if strings.HasPrefix(c.Path, "Labels.") {
		return string(c.Kind)
	}

	list, _, _ := strings.Cut(c.Path, "[")
	return composekey.Of(list)
}

// describeRemovedEntry gives no position, because another entry may have taken it.
func describeRemovedEntry(c specfields.Change) string {
	entry := c.Name
	if c.Option == "" {
		entry = c.Old
	}
	return fmt.Sprintf("%s removed from %s", quoteIfSpaced(entry), nameOfList(c))
}

// describeOwnPorts describes the ports of a spec that the other one lacks, or has in another form.
func describeOwnPorts(spec, other *swarm.ServiceSpec) string {
	own := *spec
	own.EndpointSpec = &swarm.EndpointSpec{Ports: slices.DeleteFunc(slices.Clone(ledger.PublishedPorts(spec)), func(port swarm.PortConfig) bool {
		return slices.Contains(ledger.PublishedPorts(other), port) && slices.Equal(hostaddr.Of(spec.Labels, port), hostaddr.Of(other.Labels, port))
	})}
	return strings.Join(describePorts(&own), ", ")
}

// describeMount writes a mount that was added or removed in Compose's short syntax. It reads the changes, in which credentials are hidden.
func describeMount(of specfields.Change, all specfields.Changes) string {
	values := map[string]string{}
	for _, c := range all {
		if c.Kind == of.Kind && c.Name == of.Name {
			values[c.Option] = c.Old + c.New
		}
	}

	text := values[".Target"]
	if values[".ReadOnly"] != "" {
		text += ":ro"
	}
	if values[".Source"] == "" {
		text += " (" + values[".Type"] + ")"
	} else {
		text = values[".Source"] + ":" + text
	}

	if of.Action == specfields.Added {
		return "mount " + text + " added"
	}
	return "mount " + text + " removed"
}

// joinWords puts one field in the place of those for the words of a command line. Words that stay become "…": they may be credentials,
// which are hidden only in the fields that change.
func joinWords(changed []project.Field, list string, length int) (joined []project.Field) {
	const unchanged = "…"
	words := map[string]project.Field{}
	for _, f := range changed {
		if strings.HasPrefix(f.Path, list+"[") {
			words[f.Path] = f
		} else {
			joined = append(joined, f)
		}
	}
	if len(words) == 0 {
		return changed
	}
	var before, after string
	for i := range length {
		if word, differs := words[fmt.Sprintf("%s[%d]", list, i)]; differs {
			before += " " + quoteIfSpaced(word.Old)
			after += " " + quoteIfSpaced(word.New)
		} else if !strings.HasSuffix(before, unchanged) {
			before += " " + unchanged
			after += " " + unchanged
		}
	}
	return append(joined, project.Field{Path: list, Old: strings.TrimSpace(before), New: strings.TrimSpace(after)})
}

func quoteIfSpaced(word string) string {
	if strings.Contains(word, " ") {
		return "'" + word + "'"
	}
	return word
}

// isInternal reports whether a field is one that Skein derives, and no Compose file has.
func isInternal(field string) bool {
	_, label, _ := strings.Cut(field, "Labels.")
	isOwnLabel := strings.HasPrefix(label, "com.docker.stack.") || strings.HasPrefix(label, "io.skein.") || label == stackvolume.Label
	return isOwnLabel || strings.HasPrefix(field, "TaskTemplate.Placement.Platforms") || strings.HasSuffix(field, "].ConfigID")
}

// followsFromSource reports whether a field is the option that a bind has by default, and comes or goes with the bind.
func followsFromSource(f project.Field, all []project.Field) bool {
	volume, isOption := strings.CutSuffix(f.Path, ".BindOptions.CreateMountpoint")
	return isOption && slices.ContainsFunc(all, func(other project.Field) bool { return other.Path == volume+".Source" })
}

func matchSetting(f project.Field) (setting.Match, bool) {
	return setting.Find(setting.Service, strings.TrimPrefix(f.Path, "Labels."))
}

// spellsOutDefault reports whether a setting has the same value as before.
func spellsOutDefault(f project.Field) bool {
	match, known := matchSetting(f)
	if !known || match.Secret || f.Old == f.New { // Two hidden values look the same, and may not be.
		return false
	}
	return !match.MayInherit && cmp.Or(f.Old, match.Default) == cmp.Or(f.New, match.Default)
}

func describeField(f project.Field) string {
	if match, known := matchSetting(f); known && f.Title != "" {
		return fromTo(f.Title+":", showSetting(match, f.Old), showSetting(match, f.New))
	}
	switch f.Path {
	case composekey.InContainer + "Image":
		return describeImage(f.Old, f.New)
	case "TaskTemplate.ForceUpdate":
		return "restarted"
	}
	return fromTo(composekey.Of(f.Path), composekey.Value(f.Path, f.Old), composekey.Value(f.Path, f.New))
}

// showSetting returns one side of a changed setting. In a field, a label that is there but empty is a pair of quotes.
func showSetting(match setting.Match, value string) string {
	if match.Setting == setting.RouteResponseHeader.Setting && value == `""` {
		return "(removed from responses)"
	}
	return cmp.Or(value, match.Show(""))
}

func fromTo(subject, before, after string) string {
	return subject + " " + cmp.Or(before, "(none)") + " → " + cmp.Or(after, "(none)")
}

// describeImage names the part that differs: the repository, the tag, or only the digest.
func describeImage(before, after string) string {
	oldName, oldDigest, _ := strings.Cut(before, "@sha256:")
	newName, newDigest, _ := strings.Cut(after, "@sha256:")
	if oldName == newName {
		return fmt.Sprintf("image %s changed (%.12s → %.12s)", newName, cmp.Or(oldDigest, "unpinned"), cmp.Or(newDigest, "unpinned"))
	}
	_, oldTag, _ := strings.Cut(path.Base(oldName), ":")
	_, newTag, _ := strings.Cut(path.Base(newName), ":")
	if strings.TrimSuffix(oldName, oldTag) == strings.TrimSuffix(newName, newTag) {
		return fromTo("image", oldTag, newTag)
	}
	return fromTo("image", oldName, newName)
}

// describeSecrets names the project files and the secrets that a service gains, loses, or gets in another form.
func describeSecrets(before, after *swarm.ServiceSpec, files map[string]File) (summary []string) {
	packedBinds := packedPaths(before, after)
	byName := func(spec *swarm.ServiceSpec) map[string]string {
		uses := map[string]string{}
		for _, ref := range spec.TaskTemplate.ContainerSpec.Secrets {
			name := cmp.Or(strings.TrimPrefix(files[ref.SecretName].shownPath(packedBinds), "./"), "secret "+ref.SecretName)
			uses[name] += string(ledger.Encode(ref))
		}
		for _, m := range mountsIn(spec) {
			if inProject := packed.PathOf(m); inProject != "" {
				uses[strings.TrimPrefix(inProject, "./")] += string(ledger.Encode(m))
			}
		}
		return uses
	}
	was, is := byName(before), byName(after)
	for _, name := range ledger.SortedKeys(was, is) {
		switch {
		case was[name] == "":
			summary = append(summary, name+" added")
		case is[name] == "":
			summary = append(summary, name+" removed")
		case was[name] != is[name]:
			summary = append(summary, name+" changed")
		}
	}
	return summary
}
