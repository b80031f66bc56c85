package client

import (
	"regexp"
	"strings"
	"time"

	"github.com/moby/buildkit/client"
	"github.com/opencontainers/go-digest"
)

// Hider hides confidential values in the progress of a build.
type Hider interface {
	// Message returns a text without the values.
	Message(text string) string
	// Decided returns the length of the part of a text that no later text can make part of a value.
	Decided(text string) int
	// AddImage keeps the name of an image visible, although a value is part of it.
	AddImage(name string)
}

// imageInTitle matches the titles of the steps that look up or pull an image.
var imageInTitle = regexp.MustCompile(`^(?:\[[^\]]*\] )?(?:load metadata for|FROM|resolve image config for) (?:docker-image://)?(\S+)$`)

// progressFilter hides values before any display gets the progress, since a display wraps and cuts lines.
type progressFilter struct {
	hider Hider
	// undecided has the end of each log that may be the beginning of a value.
	undecided map[logStream]string
}

type logStream struct {
	step   digest.Digest
	number int
}

// hideInProgress returns the progress without the values. With a nil hider it returns the progress as it is.
func hideInProgress(status chan *client.SolveStatus, hider Hider) chan *client.SolveStatus {
	if hider == nil {
		return status
	}

	filter := progressFilter{hider, map[logStream]string{}}
	hidden := make(chan *client.SolveStatus)
	go func() {
		defer close(hidden)
		for s := range status {
			filter.hide(s)
			hidden <- s
		}
		if rest := filter.flush(func(digest.Digest) bool { return true }); len(rest) > 0 {
			hidden <- &client.SolveStatus{Logs: rest}
		}
	}()
	return hidden
}

func (f progressFilter) hide(s *client.SolveStatus) {
	for _, step := range s.Vertexes {
		f.learnImage(step.Name)
	}

	isComplete := map[digest.Digest]bool{}
	for _, step := range s.Vertexes {
		step.Name = f.hider.Message(step.Name)
		step.Error = f.hider.Message(step.Error)
		if step.ProgressGroup != nil {
			step.ProgressGroup.Name = f.hider.Message(step.ProgressGroup.Name)
		}
		isComplete[step.Digest] = step.Completed != nil
	}
	for _, task := range s.Statuses {
		task.ID = f.hider.Message(task.ID)
		task.Name = f.hider.Message(task.Name)
	}
	for _, warning := range s.Warnings {
		f.hideInWarning(warning)
	}

	s.Logs = f.hideInLogs(s.Logs)
	s.Logs = append(s.Logs, f.flush(func(step digest.Digest) bool { return isComplete[step] })...)
}

func (f progressFilter) learnImage(title string) {
	match := imageInTitle.FindStringSubmatch(title)
	if match == nil {
		return
	}

	// Errors have the name as the Dockerfile writes it.
	image := match[1]
	f.hider.AddImage(image)
	f.hider.AddImage(strings.TrimPrefix(strings.TrimPrefix(image, "docker.io/"), "library/"))
}

func (f progressFilter) hideInWarning(warning *client.VertexWarning) {
	warning.Short = f.hideInBytes(warning.Short)
	for i, line := range warning.Detail {
		warning.Detail[i] = f.hideInBytes(line)
	}
	if warning.SourceInfo != nil {
		warning.SourceInfo.Data = f.hideInBytes(warning.SourceInfo.Data)
		warning.SourceInfo.Definition = nil // It has the build's arguments, and no display needs it.
	}
}

func (f progressFilter) hideInBytes(text []byte) []byte { return []byte(f.hider.Message(string(text))) }

// hideInLogs holds back only the bytes that may begin a value, until the next chunk of their log decides it.
func (f progressFilter) hideInLogs(chunks []*client.VertexLog) (shown []*client.VertexLog) {
	for _, chunk := range chunks {
		stream := logStream{chunk.Vertex, chunk.Stream}
		text := f.undecided[stream] + string(chunk.Data)
		decided := f.hider.Decided(text)

		delete(f.undecided, stream)
		if decided < len(text) {
			f.undecided[stream] = text[decided:]
		}
		if decided > 0 {
			chunk.Data = []byte(f.hider.Message(text[:decided]))
			shown = append(shown, chunk)
		}
	}
	return shown
}

// flush returns what was held back of the logs of the steps that have ended.
func (f progressFilter) flush(hasEnded func(step digest.Digest) bool) (rest []*client.VertexLog) {
	for stream, text := range f.undecided {
		if hasEnded(stream.step) {
			data := []byte(f.hider.Message(text))
			rest = append(rest, &client.VertexLog{Vertex: stream.step, Stream: stream.number, Data: data, Timestamp: time.Now()})
			delete(f.undecided, stream)
		}
	}
	return rest
}

// hideInExcerpt hides values in the lines of a Dockerfile that an error quotes. A Compose file may have put them there.
func hideInExcerpt(excerpt string, hider Hider) string {
	if hider == nil {
		return excerpt
	}
	return hider.Message(excerpt)
}
