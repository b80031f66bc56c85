package stack

import (
	"errors"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestWhichVariablesAnErrorNames(t *testing.T) {
	record := project.Record{
		Source:    &project.Source{Values: map[string]string{"DEPLOYED": "a"}},
		Variables: []project.Variable{{Name: "STORED"}},
	}

	for _, test := range []struct{ name, text, want string }{
		{name: "one that was unset", text: `routes: ["${HOST}:80"]`, want: "HOST"},
		{name: "each once", text: "a: $HOST $PORT\nb: {c: $HOST}", want: "HOST, PORT"},
		{name: "those with values", text: "a: $DEPLOYED $STORED $TYPED"},
		{name: "a default", text: "a: ${HOST:-shop.test}"},
		{name: "one for the shell", text: "a: $$HOST"},
		{name: "a comment", text: "a: b # $HOST"},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := textOf(test.text, "TYPED=a").explainBlanks(errors.New("refused"), record).Error()

			_, named, _ := strings.Cut(got, "No value is set for ")
			named, _, _ = strings.Cut(named, ", which")
			if named != test.want || !strings.HasPrefix(got, "refused") {
				t.Errorf("got %q, want it to name %q", got, test.want)
			}
		})
	}
}
