package migrate

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/levels"
	"skein/manager/store/storetest"
)

// TestGoldenSnapshots migrates what each level and each release has stored.
func TestGoldenSnapshots(t *testing.T) {
	const firstReleasedLevel = 4
	names := slices.Clone(storetest.GoldenReleases)
	for level := firstReleasedLevel; level <= api.FeatureLevel; level++ {
		names = append(names, fmt.Sprint("v", level))
	}

	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			s := openGolden(t, name)
			before := describeServices(t, s)

			if err := Run(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			if after := describeServices(t, s); !slices.Equal(after, before) {
				t.Errorf("services or tasks have changed from\n%q\nto\n%q", before, after)
			}

			migrated := documentVersions(t, s)
			for _, st := range steps {
				storetest.Commit(t, s, doneSteps.Delete(st.name))
			}
			if err := Run(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			if again := documentVersions(t, s); !maps.Equal(again, migrated) {
				t.Errorf("a second run has changed the documents from\n%v\nto\n%v", migrated, again)
			}
		})
	}
}

// openGolden returns a store with a golden snapshot, at the level to which a leader raises it.
func openGolden(t *testing.T, name string) *store.Store {
	t.Helper()
	snapshot, err := os.ReadFile(filepath.Join("../store/testdata", name, "snapshot"))
	if err != nil {
		t.Fatal(err)
	}

	s, log := storetest.New()
	if err := log.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Fatal(err)
	}

	var cluster *store.Cluster
	s.View(func(tx store.ReadTx) { cluster = tx.Cluster() })
	if cluster.FeatureLevel < api.MinLevel {
		storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: levels.Raise(cluster, api.MinLevel)}})
	}
	return s
}

// describeServices lists all that decides whether a task restarts, and what a service rolls back to.
func describeServices(t *testing.T, s *store.Store) (lines []string) {
	t.Helper()
	encode := func(m proto.Message) string {
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return string(encoded)
	}

	s.View(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			lines = append(lines, encode(svc.ServiceRecord), lineage.VersionOf(svc.Spec), lineage.TaskVersionOf(svc.Spec))
			tx.Revisions(svc.Id, func(r *api.Revision) bool {
				lines = append(lines, encode(r))
				return true
			})
		}
		for _, task := range tx.Tasks() {
			lines = append(lines, fmt.Sprint(task.ID, " ", task.Version))
		}
	})
	return lines
}

// documentVersions leaves out the notes of finished steps.
func documentVersions(t *testing.T, s *store.Store) map[string]uint64 {
	t.Helper()
	versions := map[string]uint64{}
	s.View(func(tx store.ReadTx) {
		tx.EachDocument("", func(d *api.Document) bool {
			versions[d.Id] = d.Meta.GetVersion()
			return true
		})
	})

	for _, st := range steps {
		delete(versions, doneSteps.ID(st.name))
	}
	return versions
}
