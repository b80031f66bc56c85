package logfollow

// A log keeps a long line in parts. The daemon that serves the log of a service joins them.
const (
	// PartBytes is the size of each part but the last, as runtime/logs writes them.
	PartBytes = 16 << 10
	// MaxLineBytes is the longest line that is joined.
	MaxLineBytes = 1 << 20
	// WholeLinesHeader is the gRPC metadata by which a reader asks that its tail count lines, not parts.
	WholeLinesHeader = "skein-log-whole-lines"
)

// IsContinued reports whether the text of an api.LogChunk is a part of a line that goes on in the stream's next chunk.
func IsContinued(text []byte) bool { return len(text) >= PartBytes && text[len(text)-1] != '\n' }

// ChunkText turns a record of a log into the text of an api.LogChunk, which as a rule has no line feed.
func ChunkText(record []byte) []byte {
	end := len(record) - 1
	if end < 0 || record[end] != '\n' {
		return record
	}

	// A record grows when json-file replaces invalid UTF-8. Without its line feed, it would then pass for a continued one.
	if IsContinued(record[:end]) {
		return record
	}
	return record[:end]
}
