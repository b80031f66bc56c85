package files

import (
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/runtime"
	"skein/runtime/reason"
)

// maxFirstLine is as much of a script as the kernel looks at.
const maxFirstLine = 256

// ExplainMissingCommand corrects the error of a start whose command is a script that does exist. The kernel answers "no such file" when
// the interpreter is missing too, and with Windows line endings its name ends in a carriage return. The reason gets that name.
func ExplainMissingCommand(cfg runtime.Config, err error) error {
	if !reason.Is(err, reason.CommandNotFound) {
		return err
	}
	for _, script := range commandPaths(cfg.Spec.Process) {
		interpreter := interpreterOf(readStart(cfg, script))
		if interpreter == "" {
			continue
		}
		cause := fmt.Sprintf("the script's interpreter %q is missing", interpreter)
		if strings.HasSuffix(interpreter, "\r") {
			cause = "the script has Windows line endings (CRLF)"
		}
		// Docker's clients choose their exit code by the words "no such file or directory".
		return reason.CommandNotFound.About(interpreter).Mark(fmt.Errorf("exec: %q: no such file or directory: %s", script, cause))
	}
	return err
}

// commandPaths returns where the command of a process is looked for.
func commandPaths(p *specs.Process) (paths []string) {
	command := p.Args[0]
	if path.IsAbs(command) {
		return []string{path.Clean(command)}
	}
	if strings.Contains(command, "/") {
		return []string{path.Join("/", p.Cwd, command)}
	}
	var search string
	for _, variable := range p.Env {
		if value, ok := strings.CutPrefix(variable, "PATH="); ok {
			search = value
		}
	}
	for dir := range strings.SplitSeq(search, ":") {
		if path.IsAbs(dir) {
			paths = append(paths, path.Join(dir, command))
		}
	}
	return paths
}

func interpreterOf(start string) string {
	line, _, _ := strings.Cut(start, "\n")
	line, isScript := strings.CutPrefix(line, "#!")
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' })
	if !isScript || len(words) == 0 {
		return ""
	}
	return words[0]
}

// readStart returns the first bytes of a regular file in a container's image or bind mounts, or "".
func readStart(cfg runtime.Config, name string) string {
	handle, err := openAsMounted(cfg, name)
	if err != nil {
		return ""
	}
	defer handle.Close()
	if info, err := handle.Stat(); err != nil || !info.Mode().IsRegular() { // Opening a pipe or a device could block.
		return ""
	}
	f, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", handle.Fd()))
	if err != nil {
		return ""
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, maxFirstLine)) // What was read is enough.
	return string(start)
}

// openAsMounted returns an O_PATH handle. No link leads out of the mount or the image.
func openAsMounted(cfg runtime.Config, name string) (*os.File, error) {
	for _, m := range slices.Backward(cfg.Spec.Mounts) {
		below, covered := strings.CutPrefix(name+"/", strings.TrimSuffix(m.Destination, "/")+"/")
		if !covered {
			continue
		}
		if !path.IsAbs(m.Source) || cfg.Subpaths[m.Destination] != "" {
			return nil, os.ErrNotExist
		}
		source, err := os.OpenFile(m.Source, unix.O_PATH, 0)
		if err != nil || below == "" {
			return source, err
		}
		defer source.Close()
		return OpenIn(source, path.Clean(below), unix.O_PATH)
	}
	image, err := OpenImage(cfg.Rootfs)
	if err != nil {
		return nil, err
	}
	defer image.Close()
	return OpenIn(image, name, unix.O_PATH)
}
