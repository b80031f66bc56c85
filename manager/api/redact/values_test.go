package redact

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/mattn/go-shellwords"
	"github.com/moby/moby/api/types/swarm"

	"skein/runtime/errkind"
)

func shopValues() *Values {
	values := &Values{}
	values.AddVariables(map[string]string{
		"PHRASE": "correct horse staple", "MYSQL": `my"sql&1`, "QUEUE": "q-81kd02", "WORD_SECRET": "password", "PIN": "1234",
		"TAG": "v1.2.3", "DOMAIN": "shop.test", "STAGE_KEY": "running",
	})
	values.AddVariables(map[string]string{"REDIS_PASSWORD": "redis-1", "LEVEL": "verbose"})
	values.AddWholeVariable("", "PIN")
	values.AddPublic(&swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Labels: map[string]string{"skein.routes": "shop.test"}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "web:v1.2.3@sha256:01", Dir: "/srv/running"}},
	})
	return values
}

func TestValuesInText(t *testing.T) {
	for _, marked := range []string{
		"redis-cli -a «redis-1» ping", "«redis-1q-81kd02»", "verbose on port 1234",
		"web:v1.2.3 serves https://shop.test from /srv/running",
		"manifest v1.2.3 not found", // The tag of an image is no secret.
		"--«password»=«literal»",    // Hiding a value does not blind the guess.
	} {
		plain, want := split(marked)
		if got := shopValues().Text(plain); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAMessageKeepsTheNamesOfVariables(t *testing.T) {
	for _, test := range []struct{ name, marked string }{
		{"a value is a part of the name", "--allow AUTH_USER_INFO"},
		{"a value is all of the name", "--allow MAIL_API_KEY"},
		{"only the file has the name", "--allow PROXY_USER_INFO"},
		{"the value stands elsewhere", `"«USER_INFO»" and OTHER_«USER_INFO»`},
	} {
		t.Run(test.name, func(t *testing.T) {
			values := &Values{}
			values.AddVariables(map[string]string{"SOURCE": "USER_INFO", "AUTH_USER_INFO": "a:b", "READ": "MAIL_API_KEY", "MAIL_API_KEY": ""})
			container := &swarm.ContainerSpec{Env: []string{"PROXY_USER_INFO=c:d"}}
			values.AddPublic(&swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: container}})

			plain, want := split(test.marked)
			if got := values.Message(plain); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestARefusalThatCutsAValue(t *testing.T) {
	quoted := strings.Repeat("x", 50) + "correct horse staple"
	err := shopValues().Error(errkind.Invalid(`%.60q is not "correct"`, quoted))
	if !errdefs.IsInvalidArgument(err) || !strings.HasSuffix(err.Error(), `x(hidden)" is not "correct"`) {
		t.Errorf("got %v", err)
	}
}

func TestValuesInObjects(t *testing.T) {
	for _, marked := range []string{
		`{"Labels":{"skein.backup.data.dump":"[\"mysqldump\",\"-p«my\\\"sql\\u00261»\"]"}}`,
		`{"Labels":{"skein.autoscale.metric.url":"http://queue/?t=«q-81kd02»"}}`,
		`{"Args":["serve","--phrase=«correct»","«horse»","«staple»","horse"]}`,
		`{"Healthcheck":{"Test":["CMD","redis-cli","-a","«redis-1»"],"Retries":3}}`,
		`{"Processes":[["1","serve «correct horse staple»"]]}`,
		`{"Image":"web:v1.2.3","State":"running","Mounts":[{"Source":"/running"}],"Args":["«v1.2.3»"]}`,
		`{"Labels":{"skein.routes":"shop.test","skein.routes.1.host":"a.shop.test","com.docker.stack.image":"web:v1.2.3","running":"yes"}}`,
		`{"Attributes":{"image":"web:v1.2.3","name":"running_web","own":"«redis-1»"}}`,
	} {
		plain, hidden := split(marked)
		got, want := decode(t, plain), decode(t, strings.ReplaceAll(hidden, Hidden, FromReaders))
		shopValues().Object(got)
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func decode(t *testing.T, text string) (object map[string]any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &object); err != nil {
		t.Fatal(err)
	}
	return object
}

func TestValuesInDiffs(t *testing.T) {
	for _, row := range []struct{ path, before, after, want string }{
		{"C.Env.PIN", "1", "1234", "1 → 1234"},
		{"C.Env.PIN", "1", "12-34", "(hidden) → (hidden, changed)"},
		{"C.Env[0]", "A=1", "PIN=12-34", "A=1 → PIN=(hidden)"},
		{"C.Env[0]", "PIN=1", "PIN=2", "PIN=1 → PIN=2"},
		{"C.Env.LEVEL", "verbose", "password", "(hidden) → (hidden, changed)"},
		{"C.Args[0]", "-pliteral", "-predis-1", "(hidden) → -p(hidden)"},
		{"C.Image", "web:v1", "web:v1.2.3", "web:v1 → web:v1.2.3"},
		{"Labels.skein.routes", "old.test", "shop.test", "old.test → shop.test"},
	} {
		hide := shopValues().InDiff(Diff{map[string]string{row.path: row.before}, map[string]string{row.path: row.after}})
		if before, after := hide(row.path, row.before, row.after); before+" → "+after != row.want {
			t.Errorf("%+v: got %s → %s", row, before, after)
		}
	}
}

// Only the values have the letters X, Y and Z, so none of these may be left, however the values overlap and are spelled.
func TestNoSpellingOfAValueIsLeft(t *testing.T) {
	alphabet := []rune("XYZXYZXYZ  \t\n\"'\\&<é\x01$,")
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		values := &Values{}
		for range 3 {
			value := "XYXYXY"
			for range random.IntN(12) {
				value += string(alphabet[random.IntN(len(alphabet))])
			}
			values.AddVariables(map[string]string{"A": value + "Z"})
		}
		for _, value := range values.Confidential {
			label, _ := json.Marshal([]string{"dump", "-p" + value, "shop"})
			words, _ := shellwords.Parse("serve -p" + value + " shop") // A command that does not parse is never deployed.
			spec, _ := json.Marshal(map[string]any{"Args": words, "Labels": map[string]string{"skein.dump": string(label)}})
			object := decode(t, string(spec))
			values.Object(object)
			if got := object["Labels"].(map[string]any)["skein.dump"]; got != `["dump","-p<hidden>","shop"]` {
				t.Fatalf("seed %d: %s became %s", seed, label, got)
			}
			shown := fmt.Sprint(object, values.Text(value+value), values.Message(fmt.Sprintf("%q in %q", value, label)))
			fields := map[string]string{}
			for i, word := range words {
				fields[itemPath("Args", i)] = word
			}
			hide := values.InDiff(Diff{After: fields})
			for path, word := range fields {
				_, after := hide(path, "", word)
				shown += after
			}
			if strings.ContainsAny(shown, "XYZ") {
				t.Fatalf("seed %d: %q shows in %q", seed, value, shown)
			}
		}
	}
}

func FuzzFinder(f *testing.F) {
	f.Add("abababcab", "ababc", "bab")
	f.Add("aaaaab", "aa", "aaab")
	f.Fuzz(func(t *testing.T, text, first, second string) {
		var want []span
		for i := range len(text) {
			for _, word := range []string{first, second} {
				if word != "" && strings.HasPrefix(text[i:], word) {
					want = append(want, span{i, i + len(word)})
				}
			}
		}
		got := newFinder([]string{first, second}).find(text)
		if fmt.Sprint(merged(got)) != fmt.Sprint(merged(want)) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
