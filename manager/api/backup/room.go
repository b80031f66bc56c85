package backup

// maxMargin bounds what is left to running programs: a twentieth of the disk.
const maxMargin = 2 << 30

// KeptFree returns the bytes of a disk that no snapshot and no restore may take. reserve is what a manager needs there.
func KeptFree(diskSize, reserve int64) int64 { return reserve + min(diskSize/20, maxMargin) }
