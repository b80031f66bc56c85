package project

import (
	"encoding/json"
	"testing"
)

func TestTheOutcomeOfABind(t *testing.T) {
	const (
		files  = `"Files":[{"Name":"a","Mode":420}]`
		packed = `"Packed":{"Digest":"sha256:1","Size":1}`
		seeds  = `"Seeds":[{"Name":"a","Mode":420}]`
	)
	tests := []struct {
		name, fields string
		want         BindOutcome
	}{
		// Clients send these, also those of 0.16.0.
		{name: "node", fields: `"Decided":"node"`, want: BindLeftToNode},
		{name: "files", fields: files, want: BindUploadOffered},
		{name: "an image", fields: packed, want: BindUploadOffered},
		{name: "files that are asked for", fields: `"Decided":"files",` + files, want: BindUploadForced},
		{name: "an image that is asked for", fields: `"Decided":"files",` + packed, want: BindUploadForced},
		{name: "seeds", fields: `"Why":"x",` + seeds, want: BindSeeded},
		{name: "seeds beside untracked files", fields: `"Why":"x","Untracked":["b"],` + seeds, want: BindSeeded},
		{name: "data", fields: `"Why":"x","Data":true`, want: BindData},
		{name: "data with untracked files", fields: `"Why":"x","Data":true,"Untracked":["b"]`, want: BindData},
		{name: "an empty folder", fields: `"Why":"x","Empty":true`, want: BindEmpty},
		{name: "only a reason", fields: `"Why":"x"`, want: BindInDoubt},
		{name: "only untracked files", fields: `"Why":"x","Untracked":["b"]`, want: BindInDoubt},

		// Only other callers of the API can send these.
		{name: "nothing", want: BindInDoubt},
		{name: "files are asked for, and missing", fields: `"Decided":"files"`, want: BindInDoubt},
		{name: "an unknown decision", fields: `"Decided":"x",` + files, want: BindUploadOffered},
		{name: "node with files", fields: `"Decided":"node",` + files, want: BindLeftToNode},
		{name: "files with seeds", fields: files + "," + seeds, want: BindUploadOffered},
		{name: "data with seeds", fields: `"Data":true,` + seeds, want: BindSeeded},
		{name: "empty data", fields: `"Data":true,"Empty":true`, want: BindData},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var b Bind
			if err := json.Unmarshal([]byte("{"+test.fields+"}"), &b); err != nil {
				t.Fatal(err)
			}

			if got := b.Outcome(); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestASetterOfABindDropsTheFormerOutcome(t *testing.T) {
	files := []File{{Mode: 0o644}}
	tests := []struct {
		name   string
		set    func(*Bind)
		want   BindOutcome
		fields string // as they are sent
	}{
		{name: "files", set: func(b *Bind) { b.SetFiles(files) }, want: BindUploadOffered, fields: `"Files":[{"Mode":420}]`},
		{
			name: "an image", set: func(b *Bind) { b.SetPacked(Packed{IsFile: true}) },
			want: BindUploadOffered, fields: `"Packed":{"Digest":"","Size":0,"IsFile":true}`,
		},
		{
			name: "forced files",
			set: func(b *Bind) {
				b.ForceUpload()
				b.SetFiles(files)
			},
			want: BindUploadForced, fields: `"Decided":"files","Files":[{"Mode":420}]`,
		},
		{name: "seeds", set: func(b *Bind) { b.SetSeeds(files) }, want: BindSeeded, fields: `"Why":"old","Seeds":[{"Mode":420}]`},
		{name: "all tracked files are deleted", set: func(b *Bind) { b.SetSeeds(nil) }, want: BindInDoubt, fields: `"Why":"old"`},
		{name: "data", set: func(b *Bind) { b.SetData("new") }, want: BindData, fields: `"Why":"new","Data":true`},
		{name: "empty", set: (*Bind).SetEmpty, want: BindEmpty, fields: `"Why":"old","Empty":true`},
		{name: "in doubt", set: func(b *Bind) { b.SetInDoubt("new") }, want: BindInDoubt, fields: `"Why":"new"`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			b := Bind{Path: "./a", Source: "/p/a", Relative: true, Why: "old", Files: files, Packed: &Packed{}, Seeds: files, Data: true, Empty: true}
			test.set(&b)

			sent, err := json.Marshal(b)
			want := `{"Path":"./a","Source":"/p/a","Relative":true,` + test.fields + "}"
			if err != nil || b.Outcome() != test.want || string(sent) != want {
				t.Errorf("got %q as %s with the error %v, want %q as %s", b.Outcome(), sent, err, test.want, want)
			}
		})
	}
}
