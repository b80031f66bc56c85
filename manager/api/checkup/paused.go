package checkup

import "time"

// DefaultPauseLimit is how long the backup of a volume may pause containers, unless its request names a limit.
const DefaultPauseLimit = 5 * time.Minute
