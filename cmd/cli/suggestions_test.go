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
