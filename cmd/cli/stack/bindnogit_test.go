package stack

import "testing"

func TestAdviceOutsideGit(t *testing.T) {
	writeTree(t, map[string]string{"etc/a": "a", "db/rows": "\x00", "big/a": tooLarge})
	for _, c := range []struct {
		name, volumes, deployedAs string
		says                      []string
	}{
		{name: "new", volumes: "./etc:/c", says: []string{"add :ro", "git init", "git add", "If it is already deployed", `"files"`}},
		{name: "deployed", volumes: "./etc:/c", deployedAs: "/ci/etc", says: []string{"!add :ro", "!git init", "copy the files", `"files"`}},
		{name: "with data inside", volumes: "./etc:/c, ./etc/data:/d", says: []string{"!add :ro", "git init"}},
		{name: "not text", volumes: "./db:/c", says: []string{"!git init"}},
		{name: "too large", volumes: "./big:/c", says: []string{"!git init"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := readText(t, "services: {web: {image: a, volumes: [%s]}}", c.volumes)
			s.before = deployedWeb(c.deployedAs, "/c")
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)
			s.adviseOnBinds(binds)

			contains(t, binds[0].Why, c.says...)
			if len(binds[0].Files)+len(binds[0].Seeds) > 0 {
				t.Error("the folder is uploaded")
			}
		})
	}
}
