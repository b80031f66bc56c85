package stack

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestScalarsArriveAsTyped(t *testing.T) {
	base := webWith("environment: {N: 0755}")
	for _, test := range []struct{ name, file, other, want string }{
		{name: "a date", file: webWith("environment: {N: 2024-01-01}"), want: `"N=2024-01-01"`},
		{name: "booleans and null", file: webWith("environment: {A: True, B: ~}"), want: `["A=true","B"]`},
		{name: "a label", file: webWith("labels: {n: 24.10}"), want: `"n":"24.10"`},
		{name: "a label of the service", file: webWith("deploy: {labels: {n: +49151}}"), want: `"n":"+49151"`},
		{name: "a merge", file: "x-e: &e {N: 0755, O: 01}\n" + webWith("environment: {<<: *e, O: 001}"), want: `["N=0755","O=001"]`},
		{name: "an anchor that is also a number", file: webWith("environment: {N: &n 0x2}, deploy: {replicas: *n}, labels: {n: *n}"), want: `"n":"0x2"`},
		{name: "a later document", file: base + "\n---\n" + webWith("environment: {N: 0o755}"), want: `"N=0o755"`},
		{name: "a later list", file: base + "\n---\n" + webWith("environment: [N=493]"), want: `"N=493"`},
		{name: "a later number", file: base + "\n---\n" + webWith("environment: {N: 493}"), want: `"N=493"`},
		{name: "!override", file: base + "\n---\n" + webWith("environment: !override {O: 022}"), want: `["O=022"]`},
		{name: "extends", file: "services: {a: {image: a, profiles: [x], environment: {N: 022}}, web: {extends: a, profiles: !reset []}}", want: `"N=022"`},
		{name: "extends of a file", file: webWith(`extends: {file: "${F:-b}.yml", service: web}, environment: {O: 1_0}`), other: base, want: `["N=0755","O=1_0"]`},
		{name: "include", file: "include: [b.yml]", other: base, want: `"N=0755"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			tm := newTeam(t)
			for range 2 {
				specs, said := tm.deploy("a.yml", test.file, "b.yml", test.other)
				contains(t, specs+said, test.want, "!warning")
			}
		})
	}
}

func TestConfigHasScalarsAsTyped(t *testing.T) {
	for reader, want := range map[string]string{"": `"24.10"`, readerCompose: `"24.10"`, readerDocker: `"24.1"`} {
		inDir(t, "a.yml", webWith("environment: {N: 1.0}"), "b.yml", webWith("environment: {N: 24.10}"))
		source := must(Open(Input{Files: []string{"a.yml", "b.yml"}, Reader: reader}))
		contains(t, string(must(source.Config(t.Context(), false))), want)
	}
}

func TestConvertedScalarsStay(t *testing.T) {
	fileWith := func(value string) string {
		return webWith(strings.ReplaceAll("environment: {N: X}, labels: {n: X}, build: {dockerfile_inline: FROM a, args: {N: X}}", "X", value))
	}
	for _, test := range []struct {
		name, typed, converted, recorded string
		removed                          bool
	}{
		{name: "running", typed: "0755", converted: "493", recorded: "493"},
		{name: "removed", typed: "0755", converted: "493", recorded: "493", removed: true},
		{name: "a float, removed", typed: "1e21", converted: "1e+21", recorded: "1000000000000000000000", removed: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			// This is what a release that converted all values has left.
			tm := newTeam(t)
			tm.deploy("a.yml", fileWith(`"`+test.converted+`"`))
			tm.record.Source.Files[0].Text = fileWith(test.typed)
			tm.record.Source.Uses[0].Text = []string{test.recorded}
			tm.record.Source.Inputs.Project = ""

			for range 3 {
				if test.removed {
					tm.cluster.services = nil
				}
				inDir(t, "a.yml", fileWith(test.typed))
				source := must(Open(Input{Files: []string{"a.yml"}}))
				source.useRecord(&tm.record)
				if got := must(source.ReadCompose(t.Context(), "compose")).builds["web"].Args["N"]; got != test.converted {
					t.Errorf("the build argument is %s", got)
				}
				specs, _ := tm.deploy("a.yml", fileWith(test.typed))
				contains(t, specs, `"N=`+test.converted+`"`)
				if !test.removed {
					contains(t, specs, `"n":"`+test.converted+`"`)
				}
			}

			for _, value := range []string{`"` + test.typed + `"`, test.typed} {
				specs, _ := tm.deploy("a.yml", fileWith(value))
				contains(t, specs, `"N=`+test.typed+`"`, `"n":"`+test.typed+`"`)
			}
		})
	}
}

func TestAnEditedScalarArrivesAsTyped(t *testing.T) {
	for _, test := range []struct{ name, before string }{
		{"a number", "3.1"},
		{"a quoted number", `"3.1"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			tm := newTeam(t)
			tm.deploy("a.yml", webWith("environment: {V: "+test.before+"}"))

			for range 2 {
				specs, said := tm.deploy("a.yml", webWith("environment: {V: 3.10}"))
				contains(t, specs+said, `"V=3.10"`, "!warning")
			}
		})
	}
}

func TestANewServiceSharesAConvertedPassword(t *testing.T) {
	tm := newTeam(t)
	tm.deploy("a.yml", webWith(`environment: {PW: "493"}`))
	tm.record.Source.Files[0].Text = webWith("environment: {PW: 0755}") // as a release that converted all values has left it

	specs, said := tm.deploy("a.yml", "services: {web: &app {image: a, environment: {PW: 0755}}, worker: *app}")

	contains(t, specs, "PW=493", "!0755")
	contains(t, said, "put it in quotes", "!493", "!0755")
}

// Whatever looks like a number or a date reaches the service and the record as it was typed.
func TestRandomScalars(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"0", "0", "1", "7", "9", "10", "99999999999", ".", "_", "e", "E", "+", "-", "0x", "0o", "0b", "F", ":30", "2024-01-01", "T10:00:00Z"}
	typed := map[string]string{}
	file := "services:\n  web:\n    image: a\n    environment:\n"
	for i := range 2000 {
		var value string
		for range 1 + random.IntN(4) {
			value += pieces[random.IntN(len(pieces))]
		}
		if value != "-" {
			key := fmt.Sprint("K", i)
			typed[key] = value
			file += fmt.Sprintf("      %s: %s\n", key, value)
		}
	}

	for _, files := range [][]string{{"a.yml", file}, {"a.yml", "include: [b.yml]\n---\n" + webWith("environment: [OTHER=x]"), "b.yml", file}} {
		stack := newTeam(t).read(files...)

		for key, value := range typed {
			if !slices.Contains(stack.Services["web"].TaskTemplate.ContainerSpec.Env, key+"="+value) {
				t.Errorf("%s has changed", value)
			}
		}
		for _, use := range stack.source.Uses {
			if value, isTyped := typed[use.Key]; isTyped && use.Kind == project.UseEnv && use.Text[0] != value {
				t.Errorf("%s is recorded as %s", value, use.Text[0])
			}
		}
	}
}
