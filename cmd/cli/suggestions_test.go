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
