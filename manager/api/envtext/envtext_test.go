package envtext

import "testing"

func TestIs(t *testing.T) {
	for value, want := range map[string]bool{
		"plain":                               false,
		"x{{y":                                true,
		"{{":                                  true,
		"{{}}":                                true,
		`{"a":{{"b":1}}}`:                     true,
		"dump-{{ .Suffix }}":                  true,
		"{{ user.name | upper }}":             true,
		"{{range .}}{{.Line}}{{end}}":         true,
		"{{ .Event.Task.Title }}":             true,
		"{{ .Name }} of .Task.Slot":           true,
		"{{.Task.Slot}}":                      false,
		"{{- .Node.Hostname -}}":              false,
		"{{.Service.Labels.tier}}":            false, // the service has the label, or is refused
		`{{(index . "Service").Labels.a}}`:    false,
		`{{join "-" .Service.Name "a"}}`:      false,
		"{{.Task.Slots}}":                     false,
		"{{.Task.Slot":                        false,
		`{{"{{"}} .Suffix }}`:                 false,
		`{{printf "%s" "without any field"}}`: true,
		`Hi {{"x"}} {{/* c */}}`:              true,
		"Hello {{.}}":                         true,
		"{{ .Service }} is down":              true,
		"pass{{1}}word":                       true,
		`{{"{{"}}.Task.Slot}}`:                false,
		"{{`{{ user.name }}`}}":               false,
		`{{index .Task "Slot"}}`:              false,
		"{{(.Task).Slot}}":                    false,
		`{{index .Node "of the app" 1 2}}`:    true,
	} {
		if got := Is("A=" + value); got != want {
			t.Errorf("%s: text is %v, want %v", value, got, want)
		}
	}
}
