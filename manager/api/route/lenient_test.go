package route

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyClientsSkipUnknownOptions(t *testing.T) {
	tests := []struct {
		name, labels, want string
		numberOfA          int
	}{
		{name: "of all routes", labels: "=b.test,a.test|.future=1", want: "[b.test a.test]", numberOfA: 1},
		{name: "of one route", labels: ".2=b.test|.2.future=1|.5=a.test", want: "[b.test a.test]", numberOfA: 5},
		{name: "with keys of its own", labels: "=a.test|.0=b.test|.0.future.0.host=c.test", want: "[a.test b.test]", numberOfA: 1},
		{name: "beside a wrong value", labels: "=a.test|.future=1|.timeout=30", want: "such as 30s", numberOfA: -1},
		{name: "a misspelled host", labels: ".0.hots=b.test|.1=a.test", want: "skein.routes.0.hots: unknown option", numberOfA: -1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			labels := labelsOf(test.labels)

			if got := fmt.Sprint(ParseLenient(labels)); !strings.Contains(got, test.want) {
				t.Errorf("a client reads %s, want %s", got, test.want)
			}
			if got := Number(labels).Find(Route{Host: "a.test", Path: "/"}); got != test.numberOfA {
				t.Errorf("a.test has the number %d, want %d", got, test.numberOfA)
			}
			if _, err := Parse(labels); !strings.Contains(fmt.Sprint(err), "unknown option") {
				t.Errorf("a manager says %v, want a refusal of the option", err)
			}
		})
	}
}
