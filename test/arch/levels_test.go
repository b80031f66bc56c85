package arch

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"skein/manager/api"
)

// A release works beside the one before it, so a level up to api.MinLevel is always reached. When a new level moves that bound, this test
// lists the gates to delete.
func TestOnlyTheReplayAndTheMigrationsNameAnOldLevel(t *testing.T) {
	for _, place := range oldLevels(t, os.DirFS("../.."), "agent", "cmd", "manager") {
		t.Errorf("%s: every cluster and every ready node has level %d: delete this, and what it keeps apart", place, api.MinLevel)
	}
}

func TestOldLevelsAreFound(t *testing.T) {
	old, current := strconv.Itoa(api.MinLevel), strconv.Itoa(api.FeatureLevel)

	for _, tt := range []struct {
		name, file, code string
		want             int
	}{
		{name: "a constant", file: "manager/api/a.go", code: "const LevelGates = " + old, want: 1},
		{name: "a constant in another package", file: "manager/control/a.go", code: "const routesLevel uint32 = " + old, want: 1},
		{name: "a comparison with a node", file: "manager/control/a.go", code: "var _ = n.FeatureLevel < " + old, want: 1},
		{name: "a comparison with the cluster", file: "manager/control/a.go", code: "var _ = " + old + " <= tx.Cluster().GetFeatureLevel()", want: 1},
		{name: "a level below the bound", file: "manager/control/a.go", code: "var _ = api.MinLevel - 1", want: 1},
		{name: "today's level", file: "manager/api/a.go", code: "const LevelOfToday = " + current},
		{name: "a node that has not reported", file: "manager/control/a.go", code: "var _ = n.FeatureLevel == 0"},
		{name: "the bound", file: "manager/control/a.go", code: "var _ = n.FeatureLevel < api.MinLevel"},
		{name: "the replay", file: "manager/store/replay.go", code: "const levelImages = 5"},
		{name: "a migration", file: "manager/migrate/a.go", code: "var _ = level < 9"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			source := fstest.MapFS{tt.file: {Data: []byte("package a\n" + tt.code)}}
			if found := oldLevels(t, source, "manager"); len(found) != tt.want {
				t.Errorf("found %q, want %d", found, tt.want)
			}
		})
	}
}

// MinLevel is the level of the previous release only if each minor release has one new level.
func TestEachMinorReleaseHasANewLevel(t *testing.T) {
	const minorAheadOfLevel = 2 // 0.17.0 has level 15.

	source, err := os.ReadFile("../../cmd/skein/main.go")
	if err != nil {
		t.Fatal(err)
	}

	minor := api.FeatureLevel + minorAheadOfLevel
	if !strings.Contains(string(source), fmt.Sprintf(`var version = "0.%d.`, minor)) {
		t.Errorf("feature level %d goes with version 0.%d: raise both together", api.FeatureLevel, minor)
	}
	if want := fmt.Sprintf("0.%d.0", minor-1); api.PreviousRelease != want {
		t.Errorf("api.PreviousRelease is %s, want %s", api.PreviousRelease, want)
	}
}

// featureLevelName matches the names that the code gives to feature levels. Levels of logs and of compression have longer ones.
var featureLevelName = regexp.MustCompile(`^(Get)?FeatureLevel$|^[lL]evel([A-Z]\w*)?$|^[a-z]+Level$`)

// oldLevels describes each place that names a level up to api.MinLevel, outside the files that may.
func oldLevels(t *testing.T, module fs.FS, roots ...string) (places []string) {
	positions := token.NewFileSet()

	for _, file := range parseSources(t, positions, module, roots) {
		isReplay := positions.File(file.Pos()).Name() == "manager/store/replay.go"
		if isReplay || file.dir == "manager/migrate" {
			continue
		}

		ast.Inspect(file.File, func(node ast.Node) bool {
			if namesOldLevel(node) {
				places = append(places, positions.Position(node.Pos()).String())
			}
			return true
		})
	}
	return places
}

func namesOldLevel(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.ValueSpec:
		return isLevel(node.Names[0]) && slices.ContainsFunc(node.Values, isOldNumber)
	case *ast.BinaryExpr:
		if node.Op == token.SUB {
			return lastName(node.X) == "MinLevel"
		}
		isComparison := node.Op.Precedence() == token.EQL.Precedence()
		return isComparison && (comparesWithOldLevel(node.X, node.Y) || comparesWithOldLevel(node.Y, node.X))
	}
	return false
}

func comparesWithOldLevel(level, number ast.Expr) bool { return isLevel(level) && isOldNumber(number) }

func isLevel(expr ast.Expr) bool { return featureLevelName.MatchString(lastName(expr)) }

// lastName returns the name of a variable, a field or a called function, and "" for other expressions.
func lastName(expr ast.Expr) string {
	switch expr := expr.(type) {
	case *ast.Ident:
		return expr.Name
	case *ast.SelectorExpr:
		return expr.Sel.Name
	case *ast.CallExpr:
		return lastName(expr.Fun)
	}
	return ""
}

func isOldNumber(expr ast.Expr) bool {
	literal, isLiteral := expr.(*ast.BasicLit)
	if !isLiteral {
		return false
	}

	number, err := strconv.Atoi(literal.Value)
	return err == nil && number > 0 && number <= api.MinLevel
}
