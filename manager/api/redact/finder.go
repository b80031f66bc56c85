package redact

import (
	"slices"
	"strings"
)

// span is the bytes of a text from start up to end.
type span struct{ start, end int }

// merged returns spans in order, with those that overlap or touch as one.
func merged(spans []span) (out []span) {
	slices.SortFunc(spans, func(a, b span) int { return a.start - b.start })
	for _, s := range spans {
		if last := len(out) - 1; last >= 0 && s.start <= out[last].end {
			out[last].end = max(out[last].end, s.end)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// replace puts a mark in place of spans. All rules look at the original text, so that none destroys what another would recognize.
func replace(text string, spans []span, mark string) string {
	var b strings.Builder
	done := 0
	for _, s := range merged(spans) {
		b.WriteString(text[done:s.start])
		b.WriteString(mark)
		done = s.end
	}
	return b.String() + text[done:]
}

// finder finds many words in one pass over a text, by the algorithm of Aho and Corasick. A stack may have thousands of values, and an
// answer thousands of texts. Each node stands for the beginning of a word; node 0 is the empty one.
type finder []node

type node struct {
	last           byte
	length         int32
	child, sibling int32
	fallback       int32 // the node of the longest proper suffix
	word           int32 // the length of the longest word that ends here
}

func newFinder(words []string) finder {
	f := finder{{}}
	for _, word := range words {
		at := int32(0)
		for _, b := range []byte(word) {
			next := f.childOf(at, b)
			if next == 0 {
				next = int32(len(f))
				f = append(f, node{last: b, length: f[at].length + 1, sibling: f[at].child})
				f[at].child = next
			}
			at = next
		}
		f[at].word = f[at].length
	}
	// A fallback is shorter than its node, so the nodes are completed by length.
	for queue := []int32{0}; len(queue) > 0; queue = queue[1:] {
		parent := queue[0]
		for at := f[parent].child; at != 0; at = f[at].sibling {
			if parent != 0 {
				f[at].fallback = f.step(f[parent].fallback, f[at].last)
			}
			f[at].word = max(f[at].word, f[f[at].fallback].word)
			queue = append(queue, at)
		}
	}
	return f
}

func (f finder) childOf(parent int32, b byte) int32 {
	at := f[parent].child
	for at != 0 && f[at].last != b {
		at = f[at].sibling
	}
	return at
}

func (f finder) step(at int32, b byte) int32 {
	for {
		if next := f.childOf(at, b); next != 0 || at == 0 {
			return next
		}
		at = f[at].fallback
	}
}

// find returns the longest word that ends at each place, in the order of their ends.
func (f finder) find(text string) (found []span) {
	at := int32(0)
	for i := range len(text) {
		at = f.step(at, text[i])
		if length := int(f[at].word); length > 0 {
			found = append(found, span{i + 1 - length, i + 1})
		}
	}
	return found
}

// begunAtEnd returns how many bytes at the end of a text are the beginning of a word.
func (f finder) begunAtEnd(text string) int {
	at := int32(0)
	for i := range len(text) {
		at = f.step(at, text[i])
	}
	return int(f[at].length)
}
