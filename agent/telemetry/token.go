package telemetry

import (
	"fmt"
	"strings"

	"skein/runtime/textfile"
)

const (
	minToken = 16
	maxToken = 1024
)

// ReadToken returns the token in a file, or nothing for no path.
func ReadToken(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	text, err := textfile.ReadFile(path)
	if err != nil {
		return "", err
	}

	token := strings.TrimSpace(string(text))
	isWord := !strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' })
	if !isWord || len(token) < minToken || len(token) > maxToken {
		return "", fmt.Errorf("%s: want one word of %d to %d ASCII characters, as from: openssl rand -hex 32", path, minToken, maxToken)
	}
	return token, nil
}
