package redisargs

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// AsksForPersistence reports whether a command or its environment turns on the append-only file, or gives a rule for snapshots.
// It is not the opposite of SavesNothing: a server with default settings writes snapshots too, but nobody has asked for them.
func AsksForPersistence(command, env []string) bool {
	return optionsPersist(strings.Join(command, " ")) || slices.ContainsFunc(env, variablePersists)
}

// optionsPersist finds options anywhere in a text, so also after a configuration file and in a shell's script. The last of a name counts.
func optionsPersist(text string) bool {
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`"'\;&`, r) }
	words := strings.FieldsFunc(strings.ToLower(text), isSeparator)

	var appends, snapshots bool
	for i, word := range words {
		value := ""
		if i+1 < len(words) {
			value = words[i+1]
		}

		switch word {
		case "--appendonly":
			appends = value == "yes"
		case "--save":
			// An empty rule leaves no word, so value is then whatever follows it.
			_, err := strconv.ParseUint(value, 10, 64)
			snapshots = err == nil
		}
	}
	return appends || snapshots
}

func variablePersists(variable string) bool {
	if !mayAddSettings(variable) {
		return false
	}

	name, value, _ := strings.Cut(variable, "=")
	if strings.HasSuffix(name, "_AOF_ENABLED") { // Bitnami's images
		return strings.EqualFold(value, "yes")
	}
	return optionsPersist(value)
}
