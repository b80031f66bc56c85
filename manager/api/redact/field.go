package redact

import (
	"fmt"
	"strconv"
	"strings"
)

// Field hides the credentials in a field of a spec. The path is as Env.PASSWORD, Labels["token"] or Args[1].
func Field(path, value string) string {
	key := patterns().userKey.FindStringSubmatch(path)
	switch {
	case key == nil:
	case strings.HasPrefix(key[1]+key[2], "skein.secrets"), strings.HasPrefix(key[1]+key[2], "skein.configs"): // they name secrets, and hold none
		return value
	case isCredential(key[1]+key[2], value):
		return Hidden
	}
	// An entry of the environment, or an argument, is one value to its end, whatever spaces and quotes it has.
	name, rest, _ := strings.Cut(value, "=")
	if !strings.ContainsAny(name, " :/") && isCredential(name, rest) {
		return name + "=" + Hidden
	}
	return Text(value)
}

// Diff has two versions of a spec, each as its values by path.
type Diff struct{ Before, After map[string]string }

// Hide returns the values of a changed field without their credentials. They still differ.
func (d Diff) Hide(path, before, after string) (string, string) {
	hiddenBefore, hiddenAfter := inSpec(d.Before, path, before), inSpec(d.After, path, after)
	if hiddenBefore == hiddenAfter && before != after {
		hiddenAfter = strings.ReplaceAll(hiddenAfter, Hidden, "(hidden, changed)")
	}
	return hiddenBefore, hiddenAfter
}

// inSpec is Field, and also hides an argument that follows a flag such as --password.
func inSpec(spec map[string]string, path, value string) string {
	list, index, _ := strings.Cut(path, "[")
	i, err := strconv.Atoi(strings.TrimSuffix(index, "]"))
	if err != nil {
		return Field(path, value)
	}
	flag := spec[fmt.Sprintf("%s[%d]", list, i-1)]
	if strings.HasPrefix(flag, "-") && !strings.Contains(flag, "=") && !strings.HasPrefix(value, "--") && isCredential(flag, value) {
		return Hidden
	}
	return Field(path, value)
}
