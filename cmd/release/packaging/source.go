package packaging

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Source has the constants of Skein that a release repeats outside the binary.
type Source struct {
	// Version is the release that the source is, or leads to.
	Version      string
	FeatureLevel uint32

	unitFormat string
}

// ReadSource reads the constants from the Go files of a clone. To import them would compile the daemon a second time, and fail on
// macOS and Windows. TestPackagingReadsTheSource compares the result with the imported values.
func ReadSource(root string) (Source, error) {
	version, err := readLiteral(filepath.Join(root, "cmd/skein/main.go"), "version")
	if err != nil {
		return Source{}, fmt.Errorf("%w: run this in the root of the repository", err)
	}
	unitFormat, err := readLiteral(filepath.Join(root, "cmd/daemon/unit.go"), "unit")
	if err != nil {
		return Source{}, err
	}
	levelText, err := readLiteral(filepath.Join(root, "manager/api/state.go"), "FeatureLevel")
	if err != nil {
		return Source{}, err
	}
	level, err := strconv.ParseUint(levelText, 0, 32)
	if err != nil {
		return Source{}, fmt.Errorf("read the feature level: %w", err)
	}
	return Source{Version: version, FeatureLevel: uint32(level), unitFormat: unitFormat}, nil
}

// Unit returns the systemd unit for the binary at a path, as "skein daemon unit" prints it.
func (s Source) Unit(binary string) string { return fmt.Sprintf(s.unitFormat, binary) }

// readLiteral returns the string or number with which a Go file declares a constant or variable.
func readLiteral(path, name string) (string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok || spec.Names[0].Name != name || len(spec.Values) != 1 {
			continue
		}
		literal, ok := spec.Values[0].(*ast.BasicLit)
		if !ok {
			continue
		}
		if literal.Kind == token.STRING {
			return strconv.Unquote(literal.Value)
		}
		return literal.Value, nil
	}
	return "", fmt.Errorf("%s does not declare %s with a plain string or number", path, name)
}

var versionPattern = regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z.]+)?$`)

// chooseVersion prefers the version that was asked for, and then the commit's tag.
func chooseVersion(asked, tag, next string, sourceTime time.Time) (string, error) {
	// apt and "skein upgrade" pass over a version that is installed already, so each commit needs its own.
	version := next + "-dev." + sourceTime.Format("20060102150405")
	if asked != "" {
		version = asked
	} else if tag != "" {
		version = tag
	}
	version = strings.TrimPrefix(version, "v")
	if !versionPattern.MatchString(version) {
		return "", fmt.Errorf("version %q: want one like 1.2.3 or 1.2.3-rc.1", version)
	}
	return version, nil
}

// askGit returns nothing if git is missing or has no answer. It does not ask a repository that merely lies around an unpacked archive.
func askGit(args ...string) string {
	if _, err := os.Stat(".git"); err != nil {
		return ""
	}
	answer, err := Run(nil, "git", args...)
	if err != nil {
		return ""
	}
	return answer
}

func commitTag() string { return askGit("describe", "--tags", "--exact-match", "--match=v[0-9]*") }

// sourceTime returns SOURCE_DATE_EPOCH, or the time of the commit, or without git that of the newest Go file.
func sourceTime() (time.Time, error) {
	epoch := os.Getenv("SOURCE_DATE_EPOCH")
	if epoch == "" {
		epoch = askGit("log", "-1", "--format=%ct")
	}
	if epoch == "" {
		return newestGoFile(os.DirFS("."))
	}
	seconds, err := strconv.ParseInt(epoch, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH=%q: want seconds since 1970", epoch)
	}
	return time.Unix(seconds, 0).UTC(), nil
}

func newestGoFile(tree fs.FS) (time.Time, error) {
	var newest time.Time
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && name != "." && strings.HasPrefix(entry.Name(), ".") {
			return fs.SkipDir
		}
		if name != "go.mod" && !strings.HasSuffix(name, ".go") {
			return nil
		}
		info, err := entry.Info()
		if err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
		return err
	})
	return newest.Truncate(time.Second).UTC(), err
}
