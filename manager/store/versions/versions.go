// Package versions keeps the versions of secrets and configs.
//
// The store's record of a secret holds the current content. From the first update on, one document lists the versions, and one more holds
// the content of each that is not current. A version's content never changes and its number is not used again; a rollback makes it current again.
package versions

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	histories store.Collection[history] = "secret-versions" // by id
	contents  store.Collection[[]byte]  = "secret-contents" // by contentName

	// kept is how many of the newest versions stay: as many as a stack has revisions. Older ones stay while they are in use.
	kept = 20
)

type history struct {
	Current, Previous uint64
	Versions          []version // the oldest first
	// Retired has digests of the contents that were replaced by hand and are no longer kept, the oldest first.
	Retired []string `json:",omitempty"`
}

type version struct {
	Number  uint64
	Created time.Time
	Author  string `json:",omitempty"`
	// FromFiles: a deploy has read it from a project. Releases before 0.9.0 did not note that, so their versions count as made by hand.
	FromFiles bool `json:",omitempty"`
	// Rotation: no deploy has made it, so the stack's history lists it by itself.
	Rotation bool `json:",omitempty"`
}

func contentName(id string, number uint64) string { return fmt.Sprintf("%s/%d", id, number) }

func historyOf(tx store.ReadTx, id string) history {
	if doc := histories.Get(tx, id); doc.Version != 0 {
		return doc.Value
	}
	return history{Current: 1, Versions: []version{{Number: 1, Created: time.Unix(0, tx.Dependency(id).GetMeta().GetCreated()).UTC()}}}
}

// Current returns the number of the current version of a secret or config.
func Current(tx store.ReadTx, id string) uint64 { return historyOf(tx, id).Current }

// Previous returns the number of the version that was current before; 0: there was none.
func Previous(tx store.ReadTx, id string) uint64 { return historyOf(tx, id).Previous }

// Next returns the number that new content gets.
func Next(tx store.ReadTx, id string) uint64 {
	versions := historyOf(tx, id).Versions
	return versions[len(versions)-1].Number + 1
}

func find(tx store.ReadTx, id string) (*store.Dependency, error) {
	if d := tx.Dependency(id); d != nil {
		return d, nil
	}
	return nil, errkind.NotFound("secret or config %s not found", id)
}

func checkKept(tx store.ReadTx, d *store.Dependency, number uint64) error {
	if number == Current(tx, d.Id) || tx.Document(contents.ID(contentName(d.Id, number))) != nil {
		return nil
	}
	return errkind.NotFound("%s %s has no version %d: `skein %[1]s history %[2]s` lists those that are kept", d.Kind, d.Name, number)
}

// Put makes data the current version, unless it is that already, and returns its number. It writes no service: see lineage.Rotate.
func Put(tx store.WriteTx, id string, data []byte, author string, now time.Time) (uint64, error) {
	return put(tx, id, data, version{Created: now.UTC(), Author: author})
}

// PutFromFiles is Put for a deploy, which does not retire the earlier contents: see Retired.
func PutFromFiles(tx store.WriteTx, id string, data []byte, author string, now time.Time) (uint64, error) {
	return put(tx, id, data, version{Created: now.UTC(), Author: author, FromFiles: true})
}

func put(tx store.WriteTx, id string, data []byte, v version) (uint64, error) {
	d, err := find(tx, id)
	if err != nil {
		return 0, err
	}
	limit := store.MaxConfigBytes
	if d.Kind == store.KindSecret {
		limit = store.MaxSecretBytes
	}
	if len(data) == 0 || len(data) >= limit {
		return 0, errkind.Invalid("%s %s: the content must be larger than 0 and less than %d bytes", d.Kind, d.Name, limit)
	}
	h, number := historyOf(tx, id), Next(tx, id)
	if bytes.Equal(data, d.Data) {
		return h.Current, nil
	}
	v.Number = number
	h.Versions = append(h.Versions, v)
	makeCurrent(tx, d, h, number, data)
	return number, nil
}

// Return makes a kept version the current one. It writes no service: see lineage.Rotate.
func Return(tx store.WriteTx, id string, number uint64) error {
	d, err := find(tx, id)
	if err != nil {
		return err
	}
	h := historyOf(tx, id)
	if err := checkKept(tx, d, number); err != nil || number == h.Current {
		return err
	}
	makeCurrent(tx, d, h, number, contents.Get(tx, contentName(id, number)).Value)
	tx.Add(contents.Delete(contentName(id, number)))
	return nil
}

func makeCurrent(tx store.WriteTx, d *store.Dependency, h history, number uint64, data []byte) {
	tx.Add(api.Expecting(d.Kind, d.Id, d.Meta.GetVersion())) // guards the documents too: they change only with the record
	tx.Add(contents.Put(contentName(d.Id, h.Current), d.Data))
	h.Previous, h.Current = h.Current, number
	used := versionsInUse(tx, d.Id)
	rotated := h.newestByHand()
	oldest := h.Versions[max(0, len(h.Versions)-kept)].Number
	h.Versions = slices.DeleteFunc(h.Versions, func(v version) bool {
		goes := v.Number < oldest && !used[v.Number] && v.Number != h.Current && v.Number != h.Previous
		if goes && v.Number < rotated {
			h.retire(d.Id, contents.Get(tx, contentName(d.Id, v.Number)).Value)
		}
		if goes {
			tx.Add(contents.Delete(contentName(d.Id, v.Number)))
		}
		return goes
	})
	tx.Add(histories.Put(d.Id, h))
	rec := proto.CloneOf(d)
	rec.Data = data
	tx.Add(&api.Change{Kind: &api.Change_PutDependency{PutDependency: rec}})
}

// Forget removes all versions. It belongs into the transaction that removes the secret or config, before that change.
func Forget(tx store.WriteTx, d *store.Dependency) {
	tx.Add(histories.Expect(d.Id, histories.Get(tx, d.Id).Version))
	rememberRetired(tx, d)
	discardNamesake(tx, d)
	deleteVersions(tx, d.Id)
}

func deleteVersions(tx store.WriteTx, id string) {
	tx.Add(histories.Delete(id))
	for _, name := range contents.Names(tx, id+"/") {
		tx.Add(contents.Delete(name))
	}
}

// ForNode returns what a node gets for a key (rotation.Reference.Key), nil if it is gone.
func ForNode(tx store.ReadTx, key string) *api.DependencyRecord {
	ref := rotation.ParseKey(key)
	d := tx.Dependency(ref.ID)
	if d == nil {
		return nil
	}
	data := d.Data
	if ref.Version != 0 && ref.Version != Current(tx, d.Id) {
		if data = contents.Get(tx, contentName(d.Id, ref.Version)).Value; data == nil {
			return nil
		}
	}
	return &api.DependencyRecord{Id: key, Meta: d.Meta, Kind: d.Kind, Name: d.Name, SpecJson: d.SpecJson, Data: data}
}
