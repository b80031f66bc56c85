package versions

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"skein/manager/store"
)

// maxRetired lets a secret be rotated daily for years before the file in a forgotten checkout counts as new.
const maxRetired = 2000

// Retired reports whether a secret has had this content before somebody replaced it by hand, perhaps because it had leaked.
func Retired(tx store.ReadTx, d *store.Dependency, content []byte) bool {
	if len(content) == 0 || bytes.Equal(content, d.Data) {
		return false
	}
	h := historyOf(tx, d.Id)
	for _, v := range slices.Backward(h.Versions) {
		if bytes.Equal(content, contents.Get(tx, contentName(d.Id, v.Number)).Value) {
			return v.Number < h.newestByHand()
		}
	}
	return slices.Contains(h.Retired, contentDigest(d.Id, content)) || RetiredBeforeRemoval(tx, stackOf(d), d.Name, content)
}

// WasTakenBack reports whether a content is the newest one of a secret, from which a rollback has returned.
func WasTakenBack(tx store.ReadTx, d *store.Dependency, content []byte) bool {
	newest := Next(tx, d.Id) - 1
	return newest != Current(tx, d.Id) && bytes.Equal(content, contents.Get(tx, contentName(d.Id, newest)).Value)
}

// ReplacedByHand reports whether "secret update", "secret rollback" or "skein env" lies on the way from an earlier version of a secret to
// the one in force. It is false for the current version, and for whatever is no secret.
func ReplacedByHand(tx store.ReadTx, id string, earlier, inForce uint64) bool {
	if earlier == inForce || tx.Dependency(id).GetKind() != store.KindSecret {
		return false
	}
	h := historyOf(tx, id)
	return earlier != h.Current && slices.ContainsFunc(h.Versions, func(v version) bool {
		return !v.FromFiles && v.Number > min(earlier, inForce) && v.Number <= max(earlier, inForce)
	})
}

// WasRotated reports whether a secret has had its content replaced in the cluster. The project's files may then have a retired one.
func WasRotated(tx store.ReadTx, d *store.Dependency) bool {
	h := historyOf(tx, d.Id)
	// The first version replaces nothing, and does not say where it came from.
	return d.Kind == store.KindSecret && (h.newestByHand() > 1 || len(h.Retired) > 0)
}

func (h *history) newestByHand() uint64 {
	for _, v := range slices.Backward(h.Versions) {
		if !v.FromFiles {
			return v.Number
		}
	}
	return 0
}

func (h *history) retire(id string, content []byte) {
	h.Retired = append(h.Retired, contentDigest(id, content))
	h.Retired = h.Retired[max(0, len(h.Retired)-maxRetired):]
}

func contentDigest(id string, content []byte) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(append([]byte(id), content...)))
}
