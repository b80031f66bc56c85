package leaks

import "testing"

func TestWhichTextHoldsAValue(t *testing.T) {
	for _, test := range []struct {
		name, text, value string
		want              bool
	}{
		{name: "a word", text: "KEY=test", value: "test", want: true},
		{name: "a part of a word", text: "TAG=latest", value: "test"},
		{name: "a word after such a part", text: "latest test", value: "test", want: true},
		{name: "a long value anywhere", text: "-popen-sesame", value: "open-sesame", want: true},
		{name: "a URL's password", text: "100% postgres://app:p%40ss@db", value: "p@ss", want: true},
		{name: "no value", text: "KEY="},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := TextHolds(test.text, test.value); got != test.want {
				t.Errorf("got %v", got)
			}
		})
	}
}
