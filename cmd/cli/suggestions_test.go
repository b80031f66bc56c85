package cli_test

import (
	"strings"
	"testing"
)

func TestUpSuggestsDeploy(t *testing.T) {
	got := skein(t, nil, "up")
	if got.code != 1 || !strings.Contains(got.out, "'skein deploy'") {
		t.Errorf("got %+v, want a failure that suggests skein deploy", got)
	}
}

func TestDownSuggestsStopAndRemove(t *testing.T) {
	got := skein(t, nil, "down", "-v")
	if got.code != 1 || !strings.Contains(got.out, "'skein stack stop'") || !strings.Contains(got.out, "'skein stack rm'") {
		t.Errorf("got %+v, want a failure that suggests stack stop and stack rm", got)
	}
}

func TestWordsOfOtherToolsReplaceGuesses(t *testing.T) {
	for _, tc := range []struct{ name, want string }{
		{"apps", "'skein status'"},
		{"ssh", "'skein exec'"},
		{"domains", "'skein route'"},
		{"certs", "'skein certificate'"},
		{"open", "'skein status' or 'skein ui'"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := skein(t, nil, tc.name)
			if got.code != 1 || !strings.Contains(got.out, "Did you mean "+tc.want+"?") {
				t.Errorf("got %+v, want a failure that suggests only %s", got, tc.want)
			}
		})
	}
}
