package agent

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
)

// ApplyLastTables is the part of Run that needs no identity: it applies the tables of the journal in stateDir, and repeats what fails
// until ctx ends. It touches no task, and writes no file.
func ApplyLastTables(ctx context.Context, stateDir string, network Network, log *slog.Logger) error {
	file, err := os.Open(filepath.Join(stateDir, journalFile))
	if err != nil {
		return fmt.Errorf("open journal: %w", err)
	}
	known := newKnowledge()
	replayFrames(file, known.replayer(log))
	file.Close()

	return newApplier(network, known.tables, log).run(ctx)
}
