package redact

import (
	"fmt"
	"slices"
	"strings"
)

// This file hides values by where the Compose files use them. A search cannot do that for a value such as "1".

// Section is a part of a spec that a variable can feed.
type Section string

// The sections in which values are hidden by their place.
const (
	InEnv     Section = "environment"
	InCommand Section = "command" // also an entrypoint or a health check
	InPairs   Section = "pairs"   // a label, an option or a sysctl
	InUser    Section = "user"
)

// Place names a field of a spec.
type Place struct {
	Section Section
	Service string `json:",omitempty"` // only for InEnv; empty for all services
	Key     string `json:",omitempty"` // for InEnv and InPairs
}

// Piece is a part of a field's text.
type Piece struct {
	// Text is empty for an outside value that is not known. Such a piece matches any text.
	Text      string `json:",omitempty"`
	IsOutside bool   `json:",omitempty"`
}

// Template says which pieces of a field come from outside the Compose file.
type Template struct {
	Place
	Pieces []Piece
}

// AddWholeVariable hides whatever a variable of a service's environment holds. An empty service stands for all.
func (v *Values) AddWholeVariable(service, name string) {
	v.AddTemplate(Template{Place{InEnv, service, name}, []Piece{{IsOutside: true}}})
}

// AddTemplate hides the outside pieces in each field that has the template's place and text.
func (v *Values) AddTemplate(template Template) {
	if !slices.ContainsFunc(template.Pieces, func(p Piece) bool { return p.IsOutside }) {
		return
	}

	// Most deploys repeat the templates of the one before.
	id := fmt.Sprint(template)
	if v.knownTemplates[id] {
		return
	}
	if v.knownTemplates == nil {
		v.knownTemplates = map[string]bool{}
		v.shapes = map[Place][]shape{}
	}
	v.knownTemplates[id] = true
	v.templates = append(v.templates, template)

	isCommand := template.Section == InCommand
	v.shapes[template.Place] = append(v.shapes[template.Place], newShape(template.Pieces, isCommand))

	// A container's Args lack the name of the program.
	if isCommand && !template.Pieces[0].IsOutside {
		_, arguments, _ := strings.Cut(template.Pieces[0].Text, " ")
		if strings.TrimSpace(arguments) != "" {
			pieces := slices.Concat([]Piece{{Text: arguments}}, template.Pieces[1:])
			v.shapes[template.Place] = append(v.shapes[template.Place], newShape(pieces, true))
		}
	}
}

// findByPlace returns where outside values stand in a field. The words of a command are joined by spaces.
func (v *Values) findByPlace(service, path, text string) (found []span) {
	if len(v.shapes) == 0 {
		return nil
	}
	at, start := placeOfField(path, text)
	shapes := v.shapes[at]
	if at.Section == InEnv && service != "" {
		at.Service = service
		shapes = slices.Concat(shapes, v.shapes[at])
	}
	if len(shapes) == 0 || start >= len(text) {
		return nil
	}

	squeezed, offsets := squeeze(text[start:])
	for _, shape := range shapes {
		for _, s := range shape.match(squeezed) {
			if s.start < s.end {
				found = append(found, span{start + offsets[s.start], start + offsets[s.end-1] + 1})
			}
		}
	}
	return found
}

// placeOfField returns the zero Place for a field that no template describes, and where in its text the value begins.
func placeOfField(path, text string) (at Place, start int) {
	if placeOf(path) != freeText {
		return Place{}, 0
	}
	if name := nameInEnv(path, text); name != "" {
		if strings.Contains(path, ".Env[") {
			start = len(name + "=")
		}
		return Place{Section: InEnv, Key: name}, start
	}

	for path != "" {
		field, key, _ := strings.Cut(path, ".")
		switch field {
		case "Args", "Cmd", "Command", "Entrypoint", "Processes", "Test":
			return Place{Section: InCommand}, 0
		case "Attributes", "DriverOpts", "Labels", "Options", "Sysctls":
			return Place{Section: InPairs, Key: key}, 0
		case "User":
			return Place{Section: InUser}, 0
		}
		path = key
	}
	return Place{}, 0
}

// squeeze drops the characters that change when a command is split into words. offsets has the position in text of each byte that stays.
func squeeze(text string) (squeezed string, offsets []int) {
	var kept []byte
	for i, b := range []byte(text) {
		if strings.IndexByte(" \t\r\n\"'\\", b) < 0 {
			kept = append(kept, b)
			offsets = append(offsets, i)
		}
	}
	return string(kept), offsets
}

// shape is a template that is ready to match squeezed text. Between two of its segments stands an unknown outside value.
type shape struct {
	segments []segment
	// A container joins its entrypoint and its command. So other words may come before or after the spelled-out end of a command.
	isOpenAtStart, isOpenAtEnd bool
}

type segment struct {
	text    string
	outside []span
}

func newShape(pieces []Piece, isCommand bool) shape {
	s := shape{segments: []segment{{}}}
	var spelledOut []bool // for each piece that is left after squeezing

	for _, piece := range pieces {
		if piece.IsOutside && piece.Text == "" {
			s.segments = append(s.segments, segment{})
			spelledOut = append(spelledOut, false)
			continue
		}
		text, _ := squeeze(piece.Text)
		if text == "" {
			continue
		}
		last := &s.segments[len(s.segments)-1]
		if piece.IsOutside {
			last.outside = append(last.outside, span{len(last.text), len(last.text) + len(text)})
		}
		last.text += text
		spelledOut = append(spelledOut, !piece.IsOutside)
	}

	if isCommand && len(spelledOut) > 0 {
		s.isOpenAtStart = spelledOut[0]
		s.isOpenAtEnd = spelledOut[len(spelledOut)-1]
	}
	return s
}

// match returns the outside values in a text, or nil if the text has another shape.
func (s shape) match(text string) (found []span) {
	done := 0
	for i, segment := range s.segments {
		mustBegin := i == 0 && !s.isOpenAtStart
		mustEnd := i == len(s.segments)-1 && !s.isOpenAtEnd

		start := done + strings.Index(text[done:], segment.text)
		if mustEnd {
			start = len(text) - len(segment.text)
		}
		isThere := start >= done && strings.HasPrefix(text[start:], segment.text)
		if !isThere || mustBegin && start > 0 {
			return nil
		}

		if i > 0 {
			found = append(found, span{done, start})
		}
		for _, outside := range segment.outside {
			found = append(found, span{start + outside.start, start + outside.end})
		}
		done = start + len(segment.text)
	}
	return found
}
