package backups

import (
	"archive/tar"
	"bytes"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"

	"github.com/klauspost/compress/zstd"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store/dependson"
)

func TestHowABackupIsVerified(t *testing.T) {
	const fails volume.Proof = ""
	onCache := dependson.Graph{"db": {"cache"}}

	for _, test := range []struct {
		name          string
		graph         dependson.Graph
		startedBefore bool
		newImage      bool
		empty, cut    bool
		afterBackup   string // see world.do
		check         []string
		want          volume.Proof
	}{
		{name: "no dependency", want: volume.ProofStarted},
		{name: "a setup job", graph: dependson.Graph{"db": {"setup"}}, want: volume.ProofStarted},
		{name: "a setup job and bad data", graph: dependson.Graph{"db": {"setup"}}, afterBackup: "unhealthy", want: fails},
		{name: "a removed dependency", graph: dependson.Graph{"db": {"gone"}}, want: volume.ProofStarted},
		{name: "another service", graph: onCache, want: volume.ProofOpened},
		{name: "another service through a job", graph: dependson.Graph{"db": {"setup"}, "setup": {"cache"}}, want: volume.ProofOpened},
		{name: "a check in the setting", graph: onCache, afterBackup: `check=["true"]`, want: volume.ProofStarted},
		{name: "a check in the request", graph: onCache, check: []string{"true"}, want: volume.ProofStarted},
		{name: "a damaged file", graph: onCache, afterBackup: "rot", want: fails},
		{name: "an archive without its end", graph: onCache, cut: true, want: fails},
		{name: "an empty archive", graph: onCache, empty: true, want: fails},
		{name: "it has started alone before", graph: onCache, startedBefore: true, newImage: true, want: volume.ProofStarted},
		{name: "the same service fails now", graph: onCache, startedBefore: true, afterBackup: "unhealthy", want: fails},
		{name: "a new version needs the dependency", graph: onCache, startedBefore: true, newImage: true, afterBackup: "unhealthy", want: volume.ProofOpened},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.labels[api.StackLabel] = "shop"
				w.play("keep=7")
				w.runService("cache")
				setup := &api.ServiceRecord{Id: "setup", Name: "setup", SpecJson: []byte(`{"Name":"setup","Mode":{"ReplicatedJob":{}},"TaskTemplate":{"ContainerSpec":{}}}`)}
				w.commit(&api.Change{Kind: &api.Change_PutService{PutService: setup}})

				w.node.archive = w.archiveOf("rows")
				if test.empty {
					w.node.archive = w.archiveOf("")
				}
				if test.cut {
					w.node.archive = w.node.archive[:len(w.node.archive)-1]
				}
				if test.startedBefore {
					w.backUpData()
					w.verifyData(nil)
				}
				if test.newImage {
					w.image = "db:2"
					w.play("keep=7")
				}

				w.commit(dependson.Stacks.Put("shop", test.graph))
				w.play("1h")
				w.backUpData()
				w.play(test.afterBackup)
				outcome := w.verifyData(test.check)
				if outcome.Failed != (test.want == fails) || strings.Contains(outcome.Message, "archive only") != (test.want == volume.ProofOpened) {
					t.Errorf("the outcome is %+v", outcome)
				}

				points, err := w.survey(t.Context(), backup.Selection{}, everyTarget)
				w.must(err)
				for _, p := range points.Of("data") {
					if p.IsBackup() && clock(p.Time) == "01:00" && p.Verified != test.want {
						t.Errorf("the history has %q, want %q", p.Verified, test.want)
					}
				}

				statuses, err := w.status(t.Context(), feature.Request{})
				w.must(err)
				if (statuses[0].Problem != "") != outcome.Failed {
					t.Errorf("the problem is %q", statuses[0].Problem)
				}
				if !outcome.Failed && test.check == nil && statuses[0].Proof != test.want {
					t.Errorf("the status has %q, want %q", statuses[0].Proof, test.want)
				}
			})
		})
	}
}

func (w *world) verifyData(check []string) backup.Outcome {
	outcomes, err := w.verifyNow(w.t.Context(), feature.Request{}, backup.Restore{Selection: backup.Selection{Volumes: []string{"data"}}, Check: check})
	w.must(err)
	return outcomes[0]
}

// archiveOf returns the archive of a volume with one file.
func (w *world) archiveOf(content string) []byte {
	var packed bytes.Buffer
	compressor, err := zstd.NewWriter(&packed, zstd.WithEncoderConcurrency(1))
	w.must(err)

	archive := tar.NewWriter(compressor)
	w.must(archive.AddFS(fstest.MapFS{backup.DataDir + "/file": {Data: []byte(content)}}))
	w.must(archive.Close())
	w.must(compressor.Close())
	return packed.Bytes()
}
