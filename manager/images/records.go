package images

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// records are the cluster's own images, by digest: those that got a name on a node. No registry need have them. A record outlives the name.
const records store.Collection[record] = "images"

const (
	maxRecords     = 2 * store.MaxImageNames
	maxRecordNames = 16 // an image with further names is never old
	howBuild       = "build"
)

type record struct {
	Names     []string  // whole, with tag; the first is the one that it was made under
	Node      string    // where it was made
	Named     time.Time `json:",omitzero"`  // when it last got a name; zero: before there were records
	Built     bool      `json:",omitempty"` // not loaded, imported or committed: its sources are elsewhere
	ByManager bool      `json:",omitempty"`
	// Stacks have built or promoted it. Without any, every deployer may run it.
	Stacks []string `json:",omitempty"`
	// Aliases are the digests of its platforms' manifests, and their image IDs. Only a stack's build has them.
	Aliases []string `json:",omitempty"`
}

func (r record) repository() string {
	if len(r.Names) == 0 {
		return ""
	}
	name := r.Names[0]
	return name[:max(0, strings.LastIndexByte(name, ':'))]
}

func (r *record) addName(name string, now time.Time) {
	if !slices.Contains(r.Names, name) && len(r.Names) < maxRecordNames {
		r.Names = append(r.Names, name)
	}
	r.Named = now
}

// remember notes that an image has got a name.
func remember(tx store.WriteTx, name *store.ImageName, now time.Time) {
	if digestOf(name).Validate() != nil {
		return
	}
	doc := records.Get(tx, name.Digest)
	r := doc.Value
	if doc.Version == 0 {
		r = record{Node: name.NodeId, Built: name.How == howBuild}
	}
	r.addName(name.Name, now)
	r.ByManager = r.ByManager || name.ByManager
	tx.Add(records.Put(name.Digest, r))
}

// imageName is an image as a spec names it.
type imageName struct {
	repository string
	tag        string // with the repository; empty: it has a digest alone
	digest     string // may be empty
}

// parseName returns nothing for what is no name.
func parseName(image string) (out imageName) {
	ref, err := reference.ParseAnyReference(image)
	if err != nil {
		return out
	}
	d, ok := ref.(reference.Digested)
	if ok {
		out.digest = d.Digest().String()
	}
	named, ok := ref.(reference.Named)
	if !ok {
		return out
	}
	out.repository = named.Name()
	tagged, ok := reference.TagNameOnly(named).(reference.Tagged)
	if ok {
		out.tag = named.Name() + ":" + tagged.Tag()
	}
	return out
}

// FindBaseImage says which recorded image a build gets for a name, with a tag or a digest. It refuses one that the policy would not let run.
func (s *Server) FindBaseImage(ctx context.Context, r *api.ImageNameRequest) (*api.ImageNameReply, error) {
	n := parseName(r.Name)
	out := &api.ImageNameReply{}
	var refusal error
	err := s.read(ctx, func(tx store.ReadTx) {
		out.Name = tx.ImageName(n.tag)
		if n.digest != "" && n.digest != out.Name.GetDigest() {
			out.Name = nil
			doc := records.Get(tx, n.digest)
			if doc.Version != 0 {
				out.Name = &api.ImageNameRecord{Name: n.repository, Digest: n.digest, ByManager: doc.Value.ByManager}
			}
		}
		if out.Name != nil {
			refusal = trusted(tx, familiar(out.Name.Name)+"@"+out.Name.Digest, false, true)
		}
	})
	switch {
	case err != nil:
		return nil, err
	case refusal != nil:
		return nil, errkind.Precondition("%s", refusal)
	}
	return out, nil
}
