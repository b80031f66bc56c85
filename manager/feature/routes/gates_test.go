package routes

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/store/storetest"
)

func TestListShowsGatesButNoHash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, depose := leading(t)
		defer depose()
		spec := fmt.Appendf(nil, `{"Name":"all","Labels":{"skein.routes":"*.test","skein.routes.password":"ann:$2y$05$%s"}}`, strings.Repeat("x", 53))
		storetest.Commit(t, p.env.Store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: api.NewID(), SpecJson: spec}}})
		for name, want := range map[string]string{"": `"Users":{"ann":"(hidden)"}`, "all": `"ann"`, "web": `"PasswordOf":["*.test"]`} {
			list, err := p.list(t.Context(), feature.Request{Query: url.Values{"name": {name}}})
			b, _ := json.Marshal(list)
			if got := string(b); err != nil || !strings.Contains(got, want) || strings.Contains(got, "$2y") {
				t.Errorf("%q: got %s, %v; want %s and no hash", name, got, err, want)
			}
		}
	})
}
