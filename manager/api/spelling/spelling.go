// Package spelling finds the name that a misspelt one may mean.
package spelling

import (
	"fmt"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
)

const maxWord = 255 // bytes; the cost grows with the square

// Hint is ` (did you mean "NAME"?)`, or empty if no name is near. A service of a stack is near to its name without the stack.
func Hint(word string, names []string) string {
	best, least := "", min(2, len(word)/2)+1 // two changes turn any short word into any other
	for _, name := range slices.Sorted(slices.Values(names)) {
		if name == word || max(len(word), len(name)) > maxWord {
			continue
		}
		distance := levenshtein.Distance(strings.ToLower(word), strings.ToLower(name), nil)
		if strings.HasSuffix(name, "_"+word) {
			distance = 0
		}
		if distance < least {
			best, least = name, distance
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %q?)", best)
}
