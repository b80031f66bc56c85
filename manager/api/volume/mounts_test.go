package volume

import "testing"

func TestNamesOfUnnamedVolumesAreRecognised(t *testing.T) {
	for _, target := range []string{"/var/lib/postgresql/data", "/", "/a b/ü.d/", "/a-very-long-path/that/has/more/than/thirty-two/characters"} {
		name := UnnamedName("shop_db", 12, target)
		if !IsUnnamedName(name) || !IsUnnamedAt(name, target) || IsUnnamedAt(name, "/other") {
			t.Errorf("%s is not taken for the volume at %s alone", name, target)
		}
		aside := name + ".before-20260501-140000"
		if original, _, _ := ParseKeptName(aside); original != name || IsUnnamedName(aside) {
			t.Errorf("%s is not taken for what was put aside", aside)
		}
	}
	for _, name := range []string{"shop_pg", "data-1", "app.1.data", "pg.1.before-20260501-140000"} {
		if IsUnnamedName(name) {
			t.Errorf("%s is taken for an unnamed volume", name)
		}
	}
}
