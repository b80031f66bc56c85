package migrate

import (
	"strings"
	"testing"
	"time"

	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestEndOldDeploys(t *testing.T) {
	const answers = `"Steps":[{"Name":"shop_web","Answers":{"Old":[1]}}]`
	tests := []struct {
		name, record string
		wantCause    string // empty: the deploy goes on
	}{
		{name: "before 0.9.0", record: `"State":"running"`, wantCause: endedByUpgrade},
		{
			name:      "a rollback before 0.9.0",
			record:    `"State":"rolling back","Cause":{"Message":"web crashes"}`,
			wantCause: "web crashes; the rollback did not finish: " + endedByUpgrade,
		},
		{name: "0.9.0", record: `"State":"running","Before":{},` + answers, wantCause: endedByUpgrade},
		{name: "0.9.0, taken over by 0.15.0", record: `"State":"running","Before":{},"Site":{},` + answers},
		{name: "0.15.0", record: `"State":"running","Before":{},"Steps":[{"Name":"shop_web"}]`},
		{name: "a rollback of 0.15.0", record: `"State":"rolling back","Before":{},"Cause":{"Message":"web crashes"}`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			stored := map[string]string{
				"deploys/shop.2":          `{"Stack":"shop","Author":"ann",` + test.record + `}`,
				"deploys-active/shop.2":   `{}`,
				"deploy-revisions/shop.2": `{"Services":{"shop_web":{"ID":"web"}}}`,
				"stack-fallbacks/shop":    `{"Services":{"shop_web":{"ID":"web"}}}`,
				"routes-in-transit/shop":  `{"Found":[1],"Sending":true,"Completed":{"shop_web":{}}}`,
				"planned-nodes/web":       `{"1":"n1"}`,
				"planned-nodes/other":     `{"1":"n1"}`,

				"update-batches/web":        `2`,
				"update-keeps-fallback/web": `true`,
				"update-forced/web":         `true`,
				"update-awaits-answers/web": `true`,
				"update-recalled/web":       `{}`,
				"update-default-order/web":  `true`,
			}
			s := storetest.NewCluster(t, nil)
			for id, text := range stored {
				putDocument(t, s, id, text)
			}

			runTwice(t, s, endOldDeploys)

			want := stored
			if test.wantCause != "" {
				wantFailed(t, s, test.wantCause)
				delete(want, "deploys/shop.2")
				want["routes-in-transit/shop"] = `{"Found":[1]}`
				for _, id := range strings.Fields(`deploys-active/shop.2 planned-nodes/web update-batches/web update-keeps-fallback/web
					update-forced/web update-awaits-answers/web update-recalled/web`) {
					want[id] = ""
				}
			}
			for id, text := range want {
				wantDocument(t, s, id, text)
			}
		})
	}
}

func wantFailed(t *testing.T, s *store.Store, cause string) {
	t.Helper()
	type deploy struct {
		State, Author string
		Cause         struct{ Message string }
		Ended         time.Time
	}

	var got deploy
	if err := s.View(func(tx store.ReadTx) { got = store.Collection[deploy](deployRecords).Get(tx, "shop.2").Value }); err != nil {
		t.Fatal(err)
	}
	if got.State != "failed" || got.Cause.Message != cause || got.Ended.IsZero() {
		t.Errorf("got %+v, want it failed for: %s", got, cause)
	}
	if got.Author != "ann" {
		t.Errorf("the author is %q", got.Author)
	}
}

func TestAnswersBySite(t *testing.T) {
	tests := []struct {
		name, stored, want string
	}{
		{
			name: "a failed version",
			stored: `{"Steps":[{"Name":"web","Most":2,"Answers":{"Old":[3],"Baseline":{"Requests":90,"Failed":1},
				"Tests":{"a.test":{"Requests":2,"Failed":1},"b.test":{"Requests":2,"Failed":2}},"Failure":{"Message":"5xx"}}},{"Name":"db"}]}`,
			want: `{"Steps":[{"Name":"web","Most":2},{"Name":"db"}],"Site":{"Services":{"web":{"Old":[3],"Clients":{"Requests":90,"Failed":1}}},
				"Routes":{"a.test":400},"Unheard":["web"],"Fault":{"Cause":{"Message":"5xx"},"Services":["web"]}}}`,
		},
		{
			name:   "a site that was down",
			stored: `{"Steps":[{"Name":"web","Answers":{"Old":[3],"Baseline":{"Requests":5,"Failed":5}}}]}`,
			want:   `{"Steps":[{"Name":"web"}],"Site":{"Services":{"web":{"Old":[3],"Clients":{"Requests":5,"Failed":5},"Down":true}},"Unheard":["web"]}}`,
		},
		{
			name:   "a version that was let through, and a new service",
			stored: `{"Steps":[{"Name":"web","Answers":{"Old":[3],"Closed":true}},{"Name":"new","Answers":{}}]}`,
			want:   `{"Steps":[{"Name":"web"},{"Name":"new"}]}`,
		},
		{
			name:   "a later release has judged the site",
			stored: `{"Steps":[{"Name":"web","Answers":{"Old":[3]}}],"Site":{"Doubted":["web"]}}`,
			want:   `{"Steps":[{"Name":"web"}],"Site":{"Doubted":["web"]}}`,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			putDocument(t, s, "deploys/shop.2", test.stored)

			runTwice(t, s, answersBySite)

			wantDocument(t, s, "deploys/shop.2", test.want)
		})
	}
}

func TestDropOneOffs(t *testing.T) {
	const (
		oneOff = `"shop_run":{"Spec":{"Labels":{"io.skein.run-like":"shop_web"},"Mode":{"ReplicatedJob":{}}}}`
		others = `"shop_web":{"ID":"web","Spec":{"Unknown":1}},"shop_migrate":{"Spec":{"Mode":{"ReplicatedJob":{}}}}`
	)
	tests := []struct {
		name, stored, want string
	}{
		{name: "beside services", stored: oneOff + "," + others, want: others},
		{name: "alone", stored: oneOff},
		{name: "none", stored: others, want: others},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for id, st := range map[string]step{"deploy-revisions/shop.1": revisionsWithoutOneOffs, "stack-fallbacks/shop": fallbacksWithoutOneOffs} {
				s := storetest.NewCluster(t, nil)
				putDocument(t, s, id, `{"Data":{"a":{}},"Services":{`+test.stored+`}}`)

				runTwice(t, s, st)

				wantDocument(t, s, id, `{"Data":{"a":{}},"Services":{`+test.want+`}}`)
			}
		})
	}
}
