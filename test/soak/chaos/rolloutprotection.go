package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// deployWithoutProtection deploys a file that has lost the backup and standby settings of the database, and then the whole file again.
func deployWithoutProtection(ctx context.Context, r *rolloutRound) error {
	r.omitsProtection = true
	err := deployWeb(ctx, r)
	r.omitsProtection = false
	if err != nil {
		return err
	}
	unprotected := r.checkStillProtected(ctx)
	return errors.Join(unprotected, deployWeb(ctx, r))
}

// checkStillProtected returns an error unless standby rounds and backups go on. Automatic failover follows the file, so it has to end.
func (r *rolloutRound) checkStillProtected(ctx context.Context) error {
	if _, err := r.awaitStandbyAfter(ctx, time.Now()); err != nil {
		return err
	}
	err := eventually(ctx, patience, func() error {
		standby, err := r.inspectStandby(ctx)
		if err == nil && standby.Failover != 0 {
			return fmt.Errorf("automatic failover is on, although the file does not ask for it: %+v", standby)
		}
		return err
	})
	if err != nil {
		return err
	}
	// The command names no target, so it needs the settings.
	return backUpDatabase(ctx, r)
}
