package build_test

import (
	"errors"
	"path/filepath"
	"testing"

	"skein/runtime/build/client"
)

func TestAnImageWithACredentialFileIsRefused(t *testing.T) {
	const password = "DB_PASSWORD=sesame\n"
	const builder = "FROM base AS builder\nCOPY . /src\nRUN mkdir /out && cp /src/page /out/\n"
	findDotEnv := func(_ string, matters func(string) bool) []string {
		if matters(".env") {
			return []string{".env"}
		}
		return nil
	}

	n := withBase(t)
	n.must(t, files{"Dockerfile": "FROM base\nCOPY . /old", ".env": password}, client.Options{Tags: []string{"leaky"}})

	tests := []struct {
		name, dockerfile   string
		ignoreFile, ignore string
		platforms          []string
		wantAt             string
	}{
		{name: "a folder's COPY", dockerfile: "FROM base\nCOPY . /app", wantAt: "/app/.env"},
		{name: "the same from the cache", dockerfile: "FROM base\nCOPY . /app", wantAt: "/app/.env"},
		{name: "a later layer deletes it", dockerfile: "FROM base\nCOPY . /app\nRUN rm /app/.env", wantAt: "/app/.env"},
		{name: "several platforms", dockerfile: "FROM scratch\nCOPY . /", platforms: []string{"linux/amd64", "linux/arm64"}, wantAt: "/.env"},
		{name: "only an earlier stage has it", dockerfile: builder + "FROM base\nCOPY --from=builder /out /app"},
		{name: "a tool carries it on", dockerfile: builder + "RUN cp /src/.env /out/vars\nFROM base\nCOPY --from=builder /out /app", wantAt: "/app/vars"},
		{name: "its template", dockerfile: builder + "RUN cp /src/.env /out/.env.example\nFROM base\nCOPY --from=builder /out /app"},
		{name: "another file of its size", dockerfile: "FROM base\nCOPY same-size /"},
		{name: "the base has it", dockerfile: "FROM leaky\nCOPY page /"},
		{name: "copied by its name", dockerfile: "FROM base\nCOPY ./.env /app/"},
		{name: "copied by an argument", dockerfile: "FROM base\nARG FILE=.env\nCOPY $FILE /app/"},
		{name: "by its name in a stage that is continued", dockerfile: "FROM base AS a\nCOPY .env /\nFROM a\nCOPY page /"},
		{name: "by its name from a stage", dockerfile: builder + "FROM base\nCOPY --from=builder /src/.env /"},
		{name: "by its name only in an earlier stage", dockerfile: "FROM base AS a\nCOPY .env /out/\nFROM base\nCOPY --from=a /out /app", wantAt: "/app/.env"},
		{name: "dropped", dockerfile: "FROM base\nCOPY . /app", ignoreFile: ".dockerignore", ignore: ".env"},
		{name: "kept", dockerfile: "FROM base\nCOPY . /app", ignoreFile: ".dockerignore", ignore: "!.env"},
		{name: "kept only by a pattern", dockerfile: "FROM base\nCOPY . /app", ignoreFile: "Dockerfile.dockerignore", ignore: "!.*", wantAt: "/app/.env"},
	}
	for i, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			folder := files{"Dockerfile": test.dockerfile, ".env": password, "page": "hello", "same-size": "DB_PASSWORD=change\n"}
			wantIgnoreFile := ".dockerignore"
			if test.ignoreFile != "" {
				folder[test.ignoreFile] = test.ignore
				wantIgnoreFile = test.ignoreFile
			}
			tag := "app:" + string(rune('a'+i))

			_, _, err := n.build(t, folder, client.Options{Tags: []string{tag}, Platforms: test.platforms, FindCredentials: findDotEnv})
			if test.wantAt == "" {
				if err != nil {
					t.Fatal(err)
				}
				return
			}

			found, _ := errors.AsType[client.CredentialsError](err)
			if len(found) != 1 || found[0].InImage != test.wantAt || filepath.Base(found[0].IgnoreFile) != wantIgnoreFile {
				t.Errorf("got %v, want .env at %s, and advice for %s", err, test.wantAt, wantIgnoreFile)
			}
			if _, err := n.images.Get(t.Context(), tag); err == nil {
				t.Error("the refused image has its name")
			}
		})
	}
}
