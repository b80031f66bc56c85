package routes

import (
	"errors"
	"maps"
	"strings"

	"skein/manager/api/route"
)

// setHeader applies one --route-header to the routes that --route names, or else to all. It is a flag of its own because values hold
// the commas that separate the options of --route.
func setHeader(labels route.Numbered, header string, routeFlags []string) error {
	name, value, hasColon := strings.Cut(header, ":")
	if !hasColon {
		return errors.New(`want "NAME: VALUE", or "NAME:" to remove the header from responses`)
	}
	value = strings.Trim(value, " ")

	routes, err := route.ParseLenient(labels)
	if err != nil {
		return err
	}
	if len(routes) == 0 {
		return errors.New("the service has no route: add one with --route")
	}

	named := map[int]bool{}
	for _, flag := range routeFlags {
		r, _, err := parseFlag(flag)
		if err != nil {
			return err
		}
		named[labels.Find(r)] = true
	}
	forAll := len(named) == 0

	// An earlier label may spell the name differently, or override the new value for one route.
	maps.DeleteFunc(labels, func(label, _ string) bool {
		earlier, isHeader := route.HeaderOf(label)
		number, _ := route.SplitLabel(label)
		return isHeader && strings.EqualFold(earlier, name) && (forAll || named[number])
	})

	if forAll {
		labels[route.Label+"."+route.HeaderOption+name] = value
	}
	for number := range named {
		labels[route.Key(number, route.HeaderOption+name)] = value
	}

	_, err = route.ParseLenient(labels)
	return err
}
