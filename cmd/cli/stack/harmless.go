package stack

import (
	"slices"
	"strings"

	"skein/cmd/cli/stackfile"
)

// harmlessKey is an ignored key without which an app works the same, so that its user has nothing to decide.
type harmlessKey struct {
	note  stackfile.Note
	name  string // in the line that such keys share
	owner string // the key of the service or network
}

// ignoreHarmless is ignore for a key of a service or network that needs no action.
func (s *Stack) ignoreHarmless(name, why string, path ...string) {
	s.ignore(why, path...)
	s.harmless = append(s.harmless, harmlessKey{note: s.Ignored[len(s.Ignored)-1], name: name, owner: path[1]})
}

// describeIgnored returns the lines on ignored keys that a deploy prints. --strict refuses all of them, so it says where each is.
func (d *Deployment) describeIgnored() string {
	if d.Strict {
		return stackfile.Format(d.stack.Ignored)
	}

	shown := d.shownOf(d.stack.Ignored)
	if !d.Brief {
		return stackfile.Format(shown)
	}

	isHarmless := map[stackfile.Note]bool{}
	var names []string
	for _, key := range d.stack.harmless {
		isHarmless[key.note] = true
		hasOwnNotice := key.name == harmlessNames["container_name"] && d.stack.aliasAdvice[key.owner] != ""
		if !hasOwnNotice && !slices.Contains(names, key.name) && slices.Contains(shown, key.note) {
			names = append(names, key.name)
		}
	}
	slices.Sort(names)

	lines := stackfile.Format(slices.DeleteFunc(shown, func(note stackfile.Note) bool { return isHarmless[note] }))
	if len(names) > 0 {
		lines += "note: ignored, no action needed: " + strings.Join(names, ", ") + "\n"
	}
	return lines
}
