package stackfile

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/dotenv"
)

func nestedDefaults(depth int) string {
	return strings.Repeat("${UNSET:-", depth) + "x" + strings.Repeat("}", depth)
}

// doublingVariables returns a file in which V0 has 16 bytes, and each further variable twice as many as the one before.
func doublingVariables(count int) string {
	text := "V0=0123456789abcdef\n"
	for i := range count {
		text += fmt.Sprintf("V%d=${V%d}${V%[2]d}\n", i+1, i)
	}
	return text
}

func TestLimitsOfAnEnvFile(t *testing.T) {
	long := strings.Repeat("x", 5<<20)
	deep := nestedDefaults(10_000)
	tests := []struct {
		name, text string
		wantA      string
		wantErr    string
	}{
		{name: "a long value, used twice", text: "LONG=" + long + "\nA=$LONG$LONG", wantA: long + long},
		{name: "nested to the limit", text: "A=" + nestedDefaults(maxDepth), wantA: "x"},
		{name: "variables to the limit", text: "B=b\nA=" + strings.Repeat("${B}", maxVariables), wantA: strings.Repeat("b", maxVariables)},
		{name: "escaped dollar signs", text: "A=" + strings.Repeat("$${x}", maxVariables+1), wantA: strings.Repeat("${x}", maxVariables+1)},
		{name: "single quotes are plain text", text: "A='\n" + deep + "'", wantA: "\n" + deep},
		{name: "comments are not read", text: "# B=" + deep + "\nA=a #" + deep, wantA: "a"},

		{name: "doubling", text: doublingVariables(40), wantErr: "a.env: variables expand to more than 32 MiB at ${V20}"},
		{name: "nested past the limit", text: "A=" + nestedDefaults(maxDepth+1), wantErr: "a.env:1: defaults are nested more than 100 deep"},
		{name: "nested far past it", text: "# it's\nB\nC='\\'\n'\nexport A: " + deep, wantErr: "a.env:5: defaults are nested"},
		{name: "nested in double quotes", text: "A=\"\\\"\n# " + deep + `"`, wantErr: "a.env:1: defaults are nested"},
		{name: "defaults in a row", text: "A=" + strings.Repeat("${B:-b}", maxVariables+1), wantErr: "a.env:1: a value has more than 1000 variables"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			vars := map[string]string{}
			err := ParseEnv(strings.NewReader(test.text), "a.env", vars, nil)

			if test.wantErr == "" && (err != nil || vars["A"] != test.wantA) {
				t.Errorf("A is %.50q with the error %v, want %.50q", vars["A"], err, test.wantA)
			}
			if test.wantErr != "" && (!errors.Is(err, errEnvLimit) || !strings.HasPrefix(err.Error(), test.wantErr)) {
				t.Errorf("got the error %v, want %s", err, test.wantErr)
			}
		})
	}
}

// FuzzParseEnv checks that the limits change nothing for a file that is within them.
func FuzzParseEnv(f *testing.F) {
	f.Add(doublingVariables(40))
	f.Add("A=" + nestedDefaults(10_000))
	f.Add("A=a\nA\nSHELL_ONLY\nexport B: \"${A:+$A}\\n\" # c\nC='$B'\nSHELL_ONLY=file\nD=$SHELL_ONLY\n")
	f.Add("A=\"open")

	shell := func(name string) (string, bool) {
		if name == "SHELL_ONLY" {
			return "shell", true
		}
		return "", false
	}
	f.Fuzz(func(t *testing.T, file string) {
		text, err := EnvText("a.env", strings.NewReader(file))
		if err != nil {
			return
		}
		got := map[string]string{}
		err = ParseEnv(strings.NewReader(file), "a.env", got, shell)
		if errors.Is(err, errEnvLimit) {
			return
		}

		want := map[string]string{}
		wantErr := dotenv.ParseWithFormat(strings.NewReader(string(text)), "a.env", want, shell, dotenv.DotEnv)
		if (err == nil) != (wantErr == nil) || !maps.Equal(got, want) {
			t.Errorf("got %q and %v, want %q and %v", got, err, want, wantErr)
		}
	})
}
