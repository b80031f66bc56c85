// Command vulncheck runs govulncheck with the given arguments, in the root of a clone:
//
//	go run ./test/vulncheck ./cmd/skein
//
// It fails for each vulnerability whose code is called, unless docs/SECURITY.md has a row that says who can reach it.
// The exit code is 69 if the database could not be reached, and 1 for all other failures. GOVULNDB names a mirror of the database.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

const (
	scanner         = "golang.org/x/vuln/cmd/govulncheck@v1.9.0"
	securityPage    = "docs/SECURITY.md"
	exitUnavailable = 69 // EX_UNAVAILABLE
)

var (
	errNoDatabase = errors.New("govulncheck has not reached the vulnerability database, so nothing was checked")
	errVulnerable = errors.New("vulnerable code is called")
)

// message is an element of govulncheck's output.
type message struct {
	Config struct {
		DatabaseModified time.Time `json:"db_last_modified"`
	}
	Finding struct {
		OSV          string
		FixedVersion string `json:"fixed_version"`
		// Trace begins at the vulnerable code. It names a function only if that is called.
		Trace []struct{ Module, Function string }
	}
}

func main() {
	err := run(os.Args[1:])
	if err == nil {
		fmt.Printf("No vulnerable code is called, other than what %s lists.\n", securityPage)
		return
	}
	fmt.Fprintln(os.Stderr, "vulncheck:", err)
	if errors.Is(err, errNoDatabase) {
		os.Exit(exitUnavailable)
	}
	os.Exit(1)
}

func run(args []string) error {
	page, err := os.ReadFile(securityPage)
	if err != nil {
		return err
	}
	scan := exec.Command("go", "run", scanner, "-format=json")
	if mirror := os.Getenv("GOVULNDB"); mirror != "" {
		scan.Args = append(scan.Args, "-db="+mirror)
	}
	scan.Args = append(scan.Args, args...)
	scan.Stderr = os.Stderr
	output, scanErr := scan.Output()
	return errors.Join(judge(output, string(page)), scanErr)
}

// judge reads govulncheck's output. In that format, its exit code says nothing about findings.
func judge(output []byte, page string) error {
	hasDatabase := false
	unlisted := map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(output)); ; {
		var m message
		if err := decoder.Decode(&m); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return fmt.Errorf("read the output of govulncheck: %w", err)
		}
		hasDatabase = hasDatabase || !m.Config.DatabaseModified.IsZero()
		found := m.Finding
		isCalled := len(found.Trace) > 0 && found.Trace[0].Function != ""
		isListed := strings.Contains(page, "| "+found.OSV+" |")
		if isCalled && !isListed {
			unlisted[found.OSV] = fmt.Sprintf("%s in %s, fixed in %s", found.OSV, found.Trace[0].Module, cmp.Or(found.FixedVersion, "no version"))
		}
	}
	if !hasDatabase {
		return errNoDatabase
	}
	if len(unlisted) > 0 {
		lines := slices.Sorted(maps.Values(unlisted))
		return fmt.Errorf("%w: take each fix, or say in %s who can reach the code:\n%s", errVulnerable, securityPage, strings.Join(lines, "\n"))
	}
	return nil
}
