package store

// The levels of the replay, for the tests of what is refused below them.
const (
	LevelImages      = levelImages
	LevelVolumeMoves = levelVolumeMoves
	LevelDocuments   = levelDocuments
)
