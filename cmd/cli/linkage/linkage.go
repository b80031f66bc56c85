// Package linkage tells a static Linux program from a dynamically linked one, which cannot start in an empty image.
// Releases of Skein are static. A plain "go install" or "go run" links it dynamically where a C compiler is installed.
package linkage

import (
	"bytes"
	"debug/elf"
	"fmt"
	"io"
)

// Loader returns the path of the dynamic loader that a program asks for; "" for a static one.
func Loader(program string) (string, error) {
	f, err := elf.Open(program)
	if err != nil {
		return "", fmt.Errorf("read the program: %w", err)
	}
	defer f.Close()
	for _, p := range f.Progs {
		if p.Type == elf.PT_INTERP {
			b, err := io.ReadAll(io.LimitReader(p.Open(), 4096))
			return string(bytes.TrimRight(b, "\x00")), err
		}
	}
	return "", nil
}
