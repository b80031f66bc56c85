package migrate

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestStandbySources(t *testing.T) {
	const (
		source = `{"Name":"data","Kind":"named","Node":"a","State":"ready","Stamp":{"ID":"x","Generation":3}}`
		spare  = `{"Name":"data","Kind":"named","Node":"a","State":"spare","Stamp":{"ID":"x"}}`
		copied = `"Node":"b","Time":"2026-12-01T10:00:00Z","Holders":["b"],"Leased":"a"`
	)
	for _, test := range []struct {
		name   string
		volume string // the record of "data" on node a
		stored string
		want   string
	}{
		{"the source exists", source, `{` + copied + `}`, `{` + copied + `,"Of":{"ID":"x","Generation":3}}`},
		{"the source was given up", spare, `{` + copied + `}`, `{` + copied + `,"Of":{"ID":"unknown","Generation":0}}`},
		{"it is noted already", source, `{` + copied + `,"Of":{"ID":"x","Generation":1}}`, `{` + copied + `,"Of":{"ID":"x","Generation":1}}`},
		{"there is no whole copy", source, `{"Holders":["b"]}`, `{"Holders":["b"]}`},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			putDocument(t, s, "volumes/data/a", test.volume)
			putDocument(t, s, "standbys/data", test.stored)

			runTwice(t, s, standbySources)

			wantDocument(t, s, "standbys/data", test.want)
			wantDocument(t, s, "volumes/data/a", test.volume)
		})
	}
}
