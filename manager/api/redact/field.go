package redact

import "strings"

// Field hides the credentials in a field of a spec. The path is as Env.PASSWORD, Labels["token"] or Args[1].
func Field(path, value string) string { return replace(value, guessInField(path, value), Hidden) }

func guessInField(path, value string) []span {
	key := patterns().userKey.FindStringSubmatch(path)
	switch {
	case key == nil:
	case strings.HasPrefix(key[1]+key[2], "skein.secrets"), strings.HasPrefix(key[1]+key[2], "skein.configs"): // they name secrets, and hold none
		return nil
	case isHiddenWhole(key[1]+key[2], value):
		return []span{{0, len(value)}}
	}
	// An entry of the environment, or an argument, is one value to its end, whatever spaces and quotes it has.
	name, rest, _ := strings.Cut(value, "=")
	if !strings.ContainsAny(name, " :/") && isHiddenWhole(name, rest) {
		return []span{{len(value) - len(rest), len(value)}}
	}
	return guess(value)
}
