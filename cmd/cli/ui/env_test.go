package ui

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestEnvIsReadAsByImport(t *testing.T) {
	t.Setenv("OF_SERVER", "private")
	b := newBrowser(echoServer(t), nil, "http://127.0.0.1:7000")
	b.login(b.token)

	for _, test := range []struct {
		name, text string
		want       map[string]string
		message    string // of the refusal or the warning
	}{
		{name: "escapes", text: `KEY="a\nb"` + "\n" + `J="{\"a\": 1}"`, want: map[string]string{"KEY": "a\nb", "J": `{"a": 1}`}},
		{name: "a reference", text: "HOST=db\nURL=x://${HOST}", want: map[string]string{"HOST": "db", "URL": "x://db"}},
		{name: "two lines", text: "KEY='a\nb' # why", want: map[string]string{"KEY": "a\nb"}},
		{name: "a default, though the server has the variable", text: "A=${OF_SERVER:-none}", want: map[string]string{"A": "none"}},
		{name: "a reference to the server's variable", text: "A=$OF_SERVER", message: "not defined"},
		{name: "the name of the server's variable", text: "OF_SERVER", message: "has no value"},
		{name: "a setting of Compose", text: "A=\nCOMPOSE_FILE=x", want: map[string]string{"A": ""}, message: "COMPOSE_FILE is left out"},
		{name: "only comments", text: "# nothing", message: "want lines of NAME=VALUE"},
		{name: "only a setting of Compose", text: "COMPOSE_X=1", message: "nothing to store: COMPOSE_X is left out"},
	} {
		t.Run(test.name, func(t *testing.T) {
			body, _ := json.Marshal(typedFile{Env: test.text}) // plain data
			answer := b.do("POST /env", "", string(body)).Body.String()

			var got imported
			if err := json.Unmarshal([]byte(answer), &got); err != nil {
				t.Fatal(err)
			}
			if !maps.Equal(got.Values, test.want) || !strings.Contains(answer, test.message) {
				t.Errorf("got %s, want %q and %q", answer, test.want, test.message)
			}
		})
	}
}

func TestStackOfTypedFile(t *testing.T) {
	for _, test := range []struct{ name, typed, text, want string }{
		{name: "from the file", text: "name: shop", want: "shop"},
		{name: "the typed name wins", typed: "staging", text: "name: shop", want: "staging"},
		{name: "none", text: "services: {}"},
		{name: "a slash", typed: "a/b"},
		{name: "dots", typed: ".."},
		{name: "a variable", text: "name: ${NAME}"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := typedFile{Stack: test.typed, Files: []project.SourceFile{{Name: "compose.yaml", Text: test.text}}}
			got, err := f.stackName()
			if got != test.want || (err == nil) != (test.want != "") {
				t.Errorf("got %q, %v; want %q", got, err, test.want)
			}
		})
	}
}

func TestAChangedNameIsPointedOut(t *testing.T) {
	for _, test := range []struct {
		name, deployed, edited string
		isNoted                bool
	}{
		{name: "another name", deployed: "name: shop", edited: "name: blog", isNoted: true},
		{name: "a first name", deployed: "services: {}", edited: "name: blog", isNoted: true},
		{name: "the stack was deployed under another name", deployed: "name: blog", edited: "name: blog"},
		{name: "the name of the stack", deployed: "name: blog", edited: "name: shop"},
		{name: "the name is removed", deployed: "name: blog", edited: "services: {}"},
		{name: "a new stack with a typed name", edited: "name: blog"},
	} {
		t.Run(test.name, func(t *testing.T) {
			record := &project.Record{}
			if test.deployed != "" {
				record.Source = &project.Source{Files: []project.SourceFile{{Text: test.deployed}}}
			}

			note := typedFile{Stack: "shop", Files: []project.SourceFile{{Text: test.edited}}}.noteOnName(record)
			if (note != "") != test.isNoted {
				t.Errorf("got the note %q", note)
			}
		})
	}
}
