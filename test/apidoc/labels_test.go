package apidoc

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/setting"
)

func TestLabelsInCodeAreInTheTable(t *testing.T) {
	constant := regexp.MustCompile(`\bLabel\w* += "(skein\.[a-z.-]+)"`)
	for _, folder := range []string{"agent", "manager", "overlay", "runtime"} {
		err := filepath.WalkDir("../../"+folder, func(file string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				return err
			}
			for _, m := range constant.FindAllStringSubmatch(read(t, file), -1) {
				if _, known := setting.Find(setting.Any, m[1]); !known && len(setting.Keys(setting.Any, m[1])) == 0 {
					t.Errorf("%s declares the label %s: give it a row in manager/api/setting", file, m[1])
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestSettingsPage(t *testing.T) {
	const file = "docs/reference/settings.md"
	written, _, _ := strings.Cut(read(t, "../../"+file), generated)
	all := setting.All(setting.Any)
	slices.SortStableFunc(all, func(a, b *setting.Setting) int { return strings.Compare(a.Section.Title, b.Section.Title) })
	var b strings.Builder
	b.WriteString(written + generated)
	for i, s := range all {
		if i == 0 || s.Section != all[i-1].Section {
			page, _, _ := strings.Cut(s.Section.Page, "#")
			title, _, _ := strings.Cut(strings.TrimPrefix(read(t, "../../docs/"+page), "# "), "\n")
			fmt.Fprintf(&b, "\n## %s\n\nSee [%s](../%s).\n\n", s.Section.Title, title, s.Section.Page)
			b.WriteString("| setting | on | values | default | owner | what it does |\n|---|---|---|---|---|---|\n")
		}
		b.WriteString(settingRow(s))
	}
	current(t, file, b.String())
}

func settingRow(s *setting.Setting) string {
	name := s.Name
	if s.On == setting.File || s.On == setting.VolumeInFile {
		name = "x-" + strings.Replace(name, ".VOLUME", "", 1)
	}
	var defaultValue string
	if s.Default != "" {
		defaultValue = "`" + s.Default + "`"
	}
	help := s.Help
	for _, alias := range s.Aliases {
		help += " Alias: `" + alias + "`."
	}
	if s.NeedsGrant {
		help += " Needs a grant."
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s | %s | %s |\n", name, s.On, s.Want, defaultValue, s.Owner, help)
}
