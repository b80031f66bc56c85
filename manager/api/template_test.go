package api

import (
	"errors"
	"runtime"
	"strings"
	"testing"
)

func TestExpandTemplate(t *testing.T) {
	values := (&TemplateTask{ID: "t", Slot: 2, ServiceName: "web", ServiceLabels: map[string]string{"tier": "front"}}).Values()
	funcs := map[string]func(string) (string, error){
		"env":    func(name string) (string, error) { return "<" + name + ">", nil },
		"config": func(string) (string, error) { return strings.Repeat("x", 400_000), nil },
		"secret": func(string) (string, error) { return "", errors.New("secret target pw not found") },
	}
	nested := "\"\\\\\"" // a backslash
	for range 60 {
		nested = `(printf "%q" ` + nested + ")"
	}
	for _, c := range []struct{ text, want, fails string }{
		{"plain }} text", "plain }} text", ""},
		{`{{.Task.Name}}-{{printf "%03d" .Task.Slot}}{{if eq .Task.Slot 2}} two{{else}} other{{end}} {{env "A"}}`, "web.2.t-002 two <A>", ""},
		{`{{if eq .Task.Slot "2"}}primary{{else}}replica{{end}} {{if and (lt .Task.Slot 10) (ne 3 .Task.Slot)}}low{{end}}`, "primary low", ""},
		{`{{.Task.Slot | printf "%s%% %02d %s" .Service.Name 7}}{{.Task.Slot | printf "%02d"}}`, "web% 07 202", ""},
		{`{{.Service.Labels.tier}} {{index .Service.Labels "tier"}}{{index .Service.Labels "none"}}`, "front front", ""},
		{`{{join "-" .Service.Name .Task.Slot}}{{join "/"}}`, "web-2", ""},
		{`{{join (config "a") "" "" "" ""}}`, "", "give more than"},
		{`{{.Task.Nothing}}`, "", "no entry for key"},
		{`{{secret "pw"}}`, "", "secret target pw not found"},
		{`{{range .Task}}x{{end}}`, "", "is not possible here"},
		{`{{with .Task}}x{{end}}`, "", "is not possible here"},
		{`{{define "a"}}{{template "a"}}{{end}}{{template "a"}}`, "", "is not possible here"},
		{`{{$x := .Task.Name}}{{$x}}`, "", "variables are not possible here"},
		{`{{urlquery .Task.Name}}`, "", "the function urlquery is not possible here"},
		{`{{if true}}x{{else}}{{range .Task}}x{{end}}{{end}}`, "", "is not possible here"},
		{`{{printf "%1000000d" 1}}`, "", "printf wants"},
		{`{{config "a"}}{{config "a"}}{{config "a"}}`, "", "give more than"},
		{`{{if eq (print (config "a") (config "a")) ""}}x{{end}}`, "", "give more than"},
		{"{{" + nested + "}}", "", "give more than"},
		{strings.Repeat("a", MaxExpanded) + "{{.Task.Slot}}", "", "becomes longer than"},
	} {
		got, err := ExpandTemplate(c.text, values, funcs)
		if c.fails == "" && (err != nil || got != c.want) {
			t.Errorf("%.80q became %.80q, %v: want %q", c.text, got, err, c.want)
		}
		if c.fails != "" && (err == nil || !strings.Contains(err.Error(), c.fails)) {
			t.Errorf("%.80q became %.80q, %v: want an error with %q", c.text, got, err, c.fails)
		}
	}
}

func TestTemplatesAreRefusedBeforeTheyGrow(t *testing.T) {
	labels := map[string]string{"big": strings.Repeat("x", 20_000)}
	values := (&TemplateTask{ServiceLabels: labels}).Values()
	values["ContainerLabels"] = labels
	tag := func(text string) (string, error) { return ExpandLogTag(text, values) }
	spec := func(text string) (string, error) { return ExpandTemplate(text, values, nil) }
	doubled := strings.Repeat("(js ", 26) + `"'"` + strings.Repeat(")", 26)
	for _, c := range []struct {
		expand func(string) (string, error)
		text   string
	}{
		{spec, `{{join "` + labels["big"] + `"` + strings.Repeat(` ""`, 5000) + "}}"},
		{spec, `{{join ""` + strings.Repeat(" .Service.Labels.big", 5000) + "}}"},
		{spec, "{{print" + strings.Repeat(" .", 5000) + "}}"},
		{spec, `{{printf ""` + strings.Repeat(" .Service.Labels", 5000) + "}}"},
		{spec, `{{(printf "` + strings.Repeat("%999999[1]d", 100) + `" 1).x}}`},
		{spec, "{{" + doubled + ".x}}"},
		{tag, "{{" + doubled + "}}"},
		{tag, "{{range 100000000}}x{{end}}"},
		{tag, "{{range .ContainerLabels}}{{with $}}{{range .ContainerLabels}}{{end}}{{end}}{{end}}"},
		{tag, `{{define "a"}}{{template "a"}}{{end}}{{template "a"}}`},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := c.expand(c.text)
		runtime.ReadMemStats(&after)
		taken := (after.TotalAlloc - before.TotalAlloc) >> 20
		if err == nil || len(err.Error()) > 400 || taken > 30 {
			t.Errorf("%.60q took %d MiB: %.500v; want a short error, and little memory", c.text, taken, err)
		}
	}
}

func TestExpandLogTag(t *testing.T) {
	values := map[string]any{"ID": "0123456789", "ContainerLabels": map[string]string{"a": "1", "b": "2 3"}}
	const text = `{{slice .ID 0 4}}{{with $a := index .ContainerLabels "a"}}/{{$a}}{{end}}{{range $k, $v := .ContainerLabels}} {{$k}}={{urlquery $v}}{{end}}`
	got, err := ExpandLogTag(text, values)
	if want := "0123/1 a=1 b=2+3"; got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
