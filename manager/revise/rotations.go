package revise

import (
	"fmt"
	"maps"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/store"
	"skein/manager/store/versions"
	"skein/runtime/shellquote"
)

// WithRotations returns earlier settings in which each secret that a person has replaced since has its version in force: the earlier
// content may have leaked. Every rollback applies it, unless the rotation itself has failed or is all that somebody asks to undo.
//
// Configs go back, and so does a content that came from the files of a deploy.
func (s Settings) WithRotations(tx store.ReadTx, inForce Settings) Settings {
	kept := maps.Clone(s)
	for id, earlier := range s {
		if has, uses := inForce[id]; uses && versions.ReplacedByHand(tx, id, earlier, has) {
			kept[id] = has
		}
	}
	return kept
}

// keepOnlyRotations leaves an exact rollback its secrets and configs, apart from the rotations in Wanted.Settings.
func keepOnlyRotations(r *revision, d *draft) {
	kept := SettingsOf(d.Spec).WithRotations(r.tx, d.Settings)
	for _, ref := range rotation.References(d.Spec) {
		if kept[ref.ID] == ref.Version {
			continue
		}
		rotation.SetVersion(d.Spec, ref.Kind, ref.Name, kept[ref.ID])
		r.normalizeVersions(d.Spec)
		r.say(project.Warns, `secret %s was rotated since and keeps its content: bring the earlier one back with "skein secret rollback --to %d %[1]s"`,
			ref.Name, ref.Version)
	}
}

// warnOfEarlierSecrets names each secret of which a service gets an earlier content back. That key may have leaked, or been revoked.
func warnOfEarlierSecrets(r *revision, d *draft) {
	if d.have == nil {
		return
	}

	inForce := SettingsOf(d.have.Spec)
	for _, ref := range rotation.References(d.Spec) {
		goesBack := ref.Version != 0 && ref.Version < inForce[ref.ID]
		if ref.Kind != store.KindSecret || !goesBack {
			continue
		}
		text := EarlierSecretWarning(ref.Name, ref.Version, inForce[ref.ID])
		if !slices.Contains(r.result.Texts(), text) { // Services share secrets.
			r.say(project.Warns, "%s", text)
		}
	}
}

// EarlierSecretWarning says that a rollback takes a secret from a newer version to an earlier one.
func EarlierSecretWarning(name string, earlier, newer uint64) string {
	return fmt.Sprintf(`secret %s goes back to its earlier content (version %d). If that has leaked or was revoked, `+
		`get the newer one again with "skein secret rollback --to %d %s"`, name, earlier, newer, shellquote.Word(name))
}
