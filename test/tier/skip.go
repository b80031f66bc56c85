package tier

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// RunnerVariable is set by test/run, which has chosen the tests itself. With it, SkipLater skips nothing.
const RunnerVariable = "SKEIN_TEST_RUNNER"

// Notice begins the line that SkipLater prints. test/report counts that line as a skip, so CI cannot lose a suite unnoticed.
const Notice = "skipped, not in the quick tier: "

// limited is set before any test starts.
var limited bool

// Limited reports whether this is a plain "go test", which SkipLater has limited to the package's quick tests.
func Limited() bool { return limited }

// SkipLater limits a plain "go test" to the quick tier. The TestMain of each package in a later tier calls it with the package's folder.
// It parses the flags, and exits if the package has no quick test.
func SkipLater(m *testing.M, folder string) {
	flag.Parse()
	pkg := "skein/" + folder
	if own, _ := PlaceOf(pkg); own == Quick {
		return
	}
	if os.Getenv(RunnerVariable) != "" || asksForTests(flag.CommandLine) {
		return
	}
	fmt.Printf("%suse \"test/run ./%s\" for all tests of this package, or name some with -run\n", Notice, folder)

	// Go's test cache does not see the variables that TestMain reads, and could give this result to test/run.
	// It keeps no result of a run without this log.
	setFlag("test.testlogfile", "")

	patterns := quickPatterns(pkg)
	if len(patterns) == 0 {
		// Without -v, go test hides the notice. An empty run makes it print "[no tests to run]" after its "ok".
		setFlag("test.run", "^$")
		os.Exit(m.Run())
	}
	limited = true
	setFlag("test.run", strings.Join(patterns, "|"))
}

// asksForTests reports whether the command line names tests, or has a flag of the suite itself, such as -long.
func asksForTests(flags *flag.FlagSet) bool {
	selectors := []string{"test.run", "test.list", "test.bench", "test.fuzz"}
	asks := false
	flags.Visit(func(given *flag.Flag) {
		if slices.Contains(selectors, given.Name) || !strings.HasPrefix(given.Name, "test.") {
			asks = true
		}
	})
	return asks
}

// quickPatterns match the single tests of a package that are in the quick tier.
func quickPatterns(pkg string) []string {
	var patterns []string
	for _, suite := range Suites {
		if suite.Tier == Quick && suite.Includes(pkg) {
			patterns = append(patterns, suite.Pattern())
		}
	}
	return patterns
}

func setFlag(name, value string) {
	if err := flag.Set(name, value); err != nil {
		panic(err) // Package testing no longer has the flag.
	}
}
