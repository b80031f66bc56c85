package deploy

import (
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/setting"
)

// titleFields names the changed labels that hold settings as the table of settings does.
func titleFields(changes []project.Change, from, to revision) {
	for _, c := range changes {
		for i, f := range c.Fields {
			label, isLabel := strings.CutPrefix(f.Path, "Labels.")
			match, known := setting.Find(setting.Service, label)
			if c.Kind != kindService || !isLabel || !known {
				continue
			}
			// A number that stands for two routes stays a number.
			switch was, is := from.Services[c.Name].routeOf(label), to.Services[c.Name].routeOf(label); {
			case is != "" && (was == is || f.Old == ""):
				match.Route = is
			case was != "" && f.New == "":
				match.Route = was
			}
			c.Fields[i].Title = match.Subject()
		}
	}
}

// routeOf returns the address of the numbered route that a label is an option of, "" if there is none.
func (s service) routeOf(label string) string {
	number, _ := route.SplitLabel(label)
	if s.Spec == nil || !route.IsLabel(label) || number < 0 {
		return ""
	}
	own := map[string]string{}
	for key, value := range s.Spec.Labels {
		if n, option := route.SplitLabel(key); route.IsLabel(key) && n == number && (option == "host" || option == "path") {
			own[key] = value
		}
	}
	if routes := route.Of(own); len(routes) == 1 {
		return routes[0].String()
	}
	return ""
}
