package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"skein/agent/statefile"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// roundsFile lies beside a volume's record, and so goes back in time with its data. In the record, an older version would drop the counts.
const roundsFile = "rounds.json"

// sentRounds is the content of a roundsFile.
type sentRounds struct {
	Format     int
	ID         string
	Generation uint64
	// ByNode counts for each receiver apart. Otherwise rounds to a second node would catch up with a copy whose node is down.
	ByNode map[string]uint64
}

// counter counts the rounds that this node's volumes have sent.
type counter struct {
	store *volumes.Store
	log   *slog.Logger
	write func(path string, v any) error

	mu sync.Mutex // A former leader's round may still be running beside the next one.
}

// Count implements volumepb.NodeStandbysServer.
func (s *Server) Count(_ context.Context, r *volumepb.CountRequest) (*volumepb.Counted, error) {
	counts, err := s.counter.read(r.Volumes)
	return &volumepb.Counted{Counts: counts}, api.ToGRPC(err)
}

// read returns the counts of some volumes.
func (c *counter) read(stamps []*volumepb.Stamp) (list []*volumepb.RoundCounts, _ error) {
	for _, stamp := range stamps {
		byNode, err := c.load(stamp)
		if err != nil {
			return nil, fmt.Errorf("count the rounds of volume %s: %w", stamp.Name, err)
		}
		list = append(list, &volumepb.RoundCounts{Volume: stamp, ByNode: byNode})
	}
	return list, nil
}

// add counts a round, and returns the counts that are on the disk afterwards.
func (c *counter) add(round *volumepb.Round) ([]*volumepb.RoundCounts, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	list, err := c.read(round.Volumes)
	if err != nil {
		return nil, err
	}

	for _, counts := range list {
		stamp := counts.Volume
		next := sentRounds{Format: format, ID: stamp.Id, Generation: stamp.Generation, ByNode: map[string]uint64{}}
		maps.Copy(next.ByNode, counts.ByNode)
		next.ByNode[round.ToNode]++

		if err := c.write(c.path(stamp.Name), next); err != nil {
			// A full volume must still be copied and moved, so its round goes out with the former count.
			c.log.Warn("a round of a standby copy is not counted", "volume", stamp.Name, "err", err)
			continue
		}
		counts.ByNode = next.ByNode
	}
	return list, nil
}

func (c *counter) path(name string) string { return filepath.Join(c.store.Dir(), name, roundsFile) }

// load fails unless the volume has the stamp. It returns nil if no round is known to have been sent under that.
func (c *counter) load(stamp *volumepb.Stamp) (map[string]uint64, error) {
	v, err := c.store.Get(stamp.Name)
	if err != nil || v.ID != stamp.Id || v.Generation != stamp.Generation {
		return nil, errkind.Precondition("it is missing, or is not the data that the managers know")
	}

	content, err := os.ReadFile(c.path(stamp.Name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var sent sentRounds
	err = statefile.Decode(content, format, &sent)
	if errors.As(err, new(*statefile.NewerError)) {
		return nil, err
	}

	// With a damaged file nobody can tell which copy is newer. Counting from zero keeps both.
	if err != nil || sent.ID != stamp.Id || sent.Generation != stamp.Generation {
		return nil, nil
	}
	return sent.ByNode, nil
}
