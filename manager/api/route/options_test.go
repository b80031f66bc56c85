package route

import (
	"cmp"
	"maps"
	"reflect"
	"strings"
	"testing"

	"skein/manager/api/setting"
)

// An option that the table of settings declares appears in the schema and the manual, whether or not the parser knows it.
func TestEveryDeclaredOptionChangesTheRoute(t *testing.T) {
	// Each option has a value other than its default, and the labels of a route on which it is valid.
	samples := map[string]struct{ value, on string }{
		"allow":                 {value: "192.0.2.0/24"},
		"ask":                   {value: "/ask", on: ".0.host=*|.0.https=off"},
		"buffer-uploads":        {value: "true"},
		"compress":              {value: "true"},
		"hold":                  {value: "7s"},
		"host":                  {value: "b.test"},
		"https":                 {value: "off"},
		"identity-headers":      {value: "X-User", on: ".0.host=a.test|.0.trusted-proxies=192.0.2.1"},
		"log":                   {value: "true"},
		"maintenance":           {value: "true"},
		"maintenance-page":      {value: "<p>Back soon"},
		"max-body":              {value: "1M"},
		"max-concurrency":       {value: "7"},
		"password":              {value: "ann:" + hash},
		"path":                  {value: "/api"},
		"port":                  {value: "81"},
		"protocol":              {value: "h2c"},
		"queue-timeout":         {value: "7s", on: ".0.host=a.test|.0.max-concurrency=1"},
		"redirect":              {value: "b.test"},
		"response-headers.NAME": {value: "text"},
		"retries":               {value: "7"},
		"sticky":                {value: "true"},
		"strip-path":            {value: "true"},
		"timeout":               {value: "7s"},
		"trusted-proxies":       {value: "192.0.2.1"},
	}

	for _, declared := range setting.All(setting.Service) {
		option, isOfRoutes := strings.CutPrefix(declared.Name, Label+".")
		if !isOfRoutes {
			continue
		}

		t.Run(option, func(t *testing.T) {
			sample, found := samples[option]
			if !found {
				t.Fatal("give the option a case in setOption, and a sample in this test")
			}
			without := labelsOf(cmp.Or(sample.on, ".0.host=a.test"))
			with := maps.Clone(without)
			with[Key(0, option)] = sample.value

			before, errBefore := Parse(without)
			after, errAfter := Parse(with)

			if errBefore != nil || errAfter != nil {
				t.Fatalf("without the option: %v; with it: %v", errBefore, errAfter)
			}
			if reflect.DeepEqual(before, after) {
				t.Errorf("the value %q changes nothing in %+v", sample.value, after)
			}
		})
	}
}
