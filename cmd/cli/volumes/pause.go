package volumes

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"skein/manager/api/checkup"
)

// backupPause is the flags of a volume's backup that pause its containers.
type backupPause struct {
	on    bool
	limit time.Duration
	began time.Time
}

func (p *backupPause) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&p.on, "pause", false, "Pause the volume's containers during the export, so that it is crash-consistent")
	cmd.Flags().DurationVar(&p.limit, "pause-limit", checkup.DefaultPauseLimit, "End the pause after this time, and fail (implies --pause)")
}

// begin completes the query of the request that is about to be sent.
func (p *backupPause) begin(cmd *cobra.Command, query url.Values) {
	p.began = time.Now()
	p.on = p.on || cmd.Flags().Changed("pause-limit")
	if p.on {
		query.Set("pause", "1")
		query.Set("pause-limit", p.limit.String())
	}
}

// explain adds the likely cause to the error of an archive that breaks off: a daemon that has begun to send can no longer give one.
func (p *backupPause) explain(err error) error {
	switch {
	case !p.on || !errors.Is(err, io.ErrUnexpectedEOF):
		return err
	case time.Since(p.began) >= p.limit:
		return fmt.Errorf("%w: the backup took longer than its pause may last (%v): use a faster destination, or raise --pause-limit", err, p.limit)
	}
	return fmt.Errorf("%w: the backup was interrupted, probably because the daemon stopped, or a container with the volume was started or unpaused: try again", err)
}
