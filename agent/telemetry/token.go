package telemetry

import (
	"fmt"
	"io"
	"os"
	"strings"
)

const (
	minToken     = 16
	maxTokenFile = 1024
)

// ReadToken returns the token in a file, or nothing for no path.
func ReadToken(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxTokenFile+1))
	token := strings.TrimSpace(strings.TrimPrefix(string(b), "\ufeff"))
	switch {
	case err != nil:
		return "", err
	case strings.ContainsRune(token, 0):
		return "", fmt.Errorf("%s is UTF-16 or no text: save it as UTF-8", path)
	case len(token) < minToken || len(b) > maxTokenFile || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "", fmt.Errorf("%s: want one word of %d to %d ASCII characters, as from: openssl rand -hex 32", path, minToken, maxTokenFile)
	}
	return token, nil
}
