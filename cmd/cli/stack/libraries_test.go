package stack

import (
	"slices"
	"testing"

	"skein/cmd/cli/stackfile"
)

// These tests hold what a newer compose-go, docker/cli or go-shellwords would change about a file that nobody has changed.

const webService = "services:\n  web:\n    image: web\n    "

func sourceOfText(t *testing.T, text string) *Source {
	inDir(t, "a.yml", text)
	return must(Open(Input{Files: []string{"a.yml"}}))
}

func TestCommandsSplitAsReleased(t *testing.T) {
	for _, c := range []struct {
		name, command string
		want          []string
	}{
		{"backslashes without quotes", `printf a\nb\tc`, []string{"printf", "anbtc"}},
		{"backslashes in double quotes", `printf "a\nb\tc"`, []string{"printf", "anbtc"}},
		{"backslashes in single quotes", `printf 'a\nb\tc'`, []string{"printf", `a\nb\tc`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			source := sourceOfText(t, webService+"command: "+c.command+"\n    entrypoint: "+c.command)
			spec := must(source.ReadCompose(t.Context(), "shop")).Services["web"].TaskTemplate.ContainerSpec
			if !slices.Equal(spec.Args, c.want) || !slices.Equal(spec.Command, c.want) {
				t.Errorf("command %q, entrypoint %q, want %q", spec.Args, spec.Command, c.want)
			}
		})
	}
}

func TestKeysOfNewerCompose(t *testing.T) {
	for _, c := range []struct {
		name, keys  string
		wantIgnored string // empty if --strict takes the file
		wantInSpec  string
	}{
		{name: "umask", keys: "umask: 0o077", wantIgnored: "umask"},
		{name: "service name alias", keys: "networks: {default: {use_service_name_alias: false}}", wantIgnored: "use_service_name_alias"},
		{name: "job", keys: "\njobs: {report: {image: web, triggers: {manual: true}}}", wantIgnored: "jobs.report"},
		{name: "files of pre_start are not read", keys: "pre_start: [{command: a, env_file: absent, label_file: absent}]", wantIgnored: "pre_start"},
		{name: "develop", keys: "develop: {watch: [{path: ., action: rebuild}]}", wantIgnored: "develop"},
		{name: "x-develop", keys: "x-develop: {watch: [{path: ., action: rebuild}]}", wantIgnored: "develop"},
		{name: "x-develop as a label", keys: "labels: [x-develop=a]", wantInSpec: `"x-develop":"a"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, err := sourceOfText(t, webService+c.keys).ReadCompose(t.Context(), "shop")
			if err != nil {
				t.Fatal(err)
			}

			notes := stackfile.Format(s.Ignored)
			if len(s.Refused) > 0 || c.wantIgnored == "" && notes != "" {
				t.Errorf("refused: %v, ignored: %s", s.Refused, notes)
			}
			contains(t, notes, c.wantIgnored)
			contains(t, asJSON(s.Services), c.wantInSpec)
		})
	}
}

func TestDockerReaderTakesUnquotedDates(t *testing.T) {
	s, err := sourceOfText(t, webService+"environment: {SINCE: 2024-01-01}").ReadDocker("shop")
	if err != nil {
		t.Fatal(err)
	}
	contains(t, asJSON(s.Services), `"SINCE=2024-01-01 00:00:00 +0000 UTC"`)
}
