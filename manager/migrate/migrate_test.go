package migrate

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"skein/manager/store"
	"skein/manager/store/storetest"
)

// renameField is a step that renames the field Old to New.
func renameField(collection documents) step {
	return documentStep("rename-"+string(collection), collection, func(_ store.ReadTx, _ string, doc fields) {
		if text := get[string](doc, "Old"); text != "" {
			doc.set("New", text)
			delete(doc, "Old")
		}
	})
}

func TestDocumentStep(t *testing.T) {
	tests := []struct {
		name, stored, want string
	}{
		{
			name:   "unknown fields stay",
			stored: `{"Old":"a","Large":9007199254740993,"Nested":{"B":[1,null]}}`,
			want:   `{"Large":9007199254740993,"Nested":{"B":[1,null]},"New":"a"}`,
		},
		{name: "today's format is not written again", stored: `{"Z":1, "New":"a"}`, want: `{"Z":1, "New":"a"}`},
		{name: "null", stored: `null`, want: `null`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			putDocument(t, s, "notes/a", test.stored)

			runTwice(t, s, renameField("notes"))

			if got := storedDocument(t, s, "notes/a"); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

func TestLargeCollectionIsMigratedInBatches(t *testing.T) {
	const count, documentBytes = 100, 10 << 10
	s, log := storetest.New()
	storetest.PutCluster(t, s, nil)
	text := strings.Repeat("x", documentBytes)
	for i := range count {
		putDocument(t, s, fmt.Sprint("notes/", i), `{"Old":"`+text+`"}`)
	}
	before := len(log.Log())

	runTwice(t, s, renameField("notes"))

	entries := log.Log()[before:]
	if len(entries) > count/10 {
		t.Errorf("%d documents took %d log entries", count, len(entries))
	}
	for _, entry := range entries {
		if len(entry) > maxBatchBytes+2*documentBytes {
			t.Errorf("a log entry has %d bytes", len(entry))
		}
	}
	for i := range count {
		wantDocument(t, s, fmt.Sprint("notes/", i), `{"New":"`+text+`"}`)
	}
}

func TestSkippedDocumentHoldsUpNothingAndIsRetried(t *testing.T) {
	// Encoding escapes each "<", which takes this document over the limit.
	full := `{"Old":"a","Padding":"` + strings.Repeat("x", store.MaxDocumentBytes-100) + strings.Repeat("<", 50) + `"}`

	tests := []struct {
		name, stored string
	}{
		{name: "not JSON", stored: `{"Old":`},
		{name: "a field of another type", stored: `{"Old":1}`},
		{name: "the store refuses the result", stored: full},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			putDocument(t, s, "notes/damaged", test.stored)
			putDocument(t, s, "notes/later", `{"Old":"b"}`)
			putDocument(t, s, "others/a", `{"Old":"c"}`)
			both := []step{renameField("notes"), renameField("others")}

			err := runSteps(t.Context(), s, both)

			if _, ok := errors.AsType[*IncompleteError](err); !ok || !strings.Contains(err.Error(), "damaged") {
				t.Fatalf("got %v, want an IncompleteError that names the document", err)
			}
			wantDocument(t, s, "notes/later", `{"New":"b"}`)
			wantDocument(t, s, "others/a", `{"New":"c"}`)
			wantDocument(t, s, "migrations/rename-notes", "")
			wantDocument(t, s, "migrations/rename-others", `{}`)

			putDocument(t, s, "notes/damaged", `{"Old":"a"}`)
			if err := runSteps(t.Context(), s, both); err != nil {
				t.Fatal(err)
			}
			wantDocument(t, s, "notes/damaged", `{"New":"a"}`)
			wantDocument(t, s, "migrations/rename-notes", `{}`)
		})
	}
}

func TestErrorOfTheLogEndsTheRun(t *testing.T) {
	s, log := storetest.New()
	storetest.PutCluster(t, s, nil)
	putDocument(t, s, "notes/a", `{"Old":"a"}`)
	noLeader := storetest.ErrNoLeader()
	log.SetError(noLeader)

	err := runSteps(t.Context(), s, []step{renameField("notes")})

	if _, isIncomplete := errors.AsType[*IncompleteError](err); !errors.Is(err, noLeader) || isIncomplete {
		t.Fatalf("got %v, want the error of the log", err)
	}

	log.SetError(nil)
	runTwice(t, s, renameField("notes"))
	wantDocument(t, s, "notes/a", `{"New":"a"}`)
}

func TestDoneStepIsSkipped(t *testing.T) {
	s, log := storetest.New()
	storetest.PutCluster(t, s, nil)
	runTwice(t, s, renameField("notes"))
	putDocument(t, s, "notes/a", `{"Old":"a"}`)
	before := len(log.Log())

	if err := runSteps(t.Context(), s, []step{renameField("notes")}); err != nil {
		t.Fatal(err)
	}

	if written := len(log.Log()) - before; written != 0 {
		t.Errorf("a step that was done wrote %d log entries", written)
	}
}

func TestStepsHaveDistinctNames(t *testing.T) {
	seen := map[string]bool{}
	for _, st := range steps {
		if st.name == "" || seen[st.name] {
			t.Errorf("the name %q is empty or taken, so its step would count as done", st.name)
		}
		seen[st.name] = true
	}
}
