package checkup

import "time"

// TaskPaused is the error in the status of a running task while its container is paused.
const TaskPaused = "its container is paused"

// DefaultPauseLimit is how long the backup of a volume may pause containers, unless its request names a limit.
const DefaultPauseLimit = 5 * time.Minute
