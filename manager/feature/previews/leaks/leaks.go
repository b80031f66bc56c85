// Package leaks finds the credentials of production that a preview would get, and tells whether they open something outside the preview.
//
// It goes by names and forms, so it guards against mistakes and not against somebody who hides a value. When it cannot tell what a
// credential opens, it assumes something outside.
package leaks

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// Stack is what the tasks of a stack are given.
type Stack struct {
	App      string // the name of the production stack
	Services []Service
	// Hosts are the names that lead to the stack itself: those of its services, their aliases and the hosts of its routes.
	Hosts []string
}

// Service is what the tasks of one service are given.
type Service struct {
	Key string // in the Compose file
	// Backend is set for a service that keeps running and has no route, as a database does.
	Backend bool
	Env     []string
	Command []string
	Files   []File
}

// File is a secret, a config or a project file.
type File struct {
	Source  string // secret:NAME, config:NAME or file:PATH
	Target  string // the absolute path in the container
	Content string
}

// Leak is a value of production that a service of the preview has too. It never holds the value.
type Leak struct {
	// Source is where production has the value, which is the name by which it is allowed. Place is where the preview has it.
	Source, Place string
	Service       string
	// Outside is set if the value opens something outside the preview. Other leaks deserve only a warning.
	Outside bool
}

// reach is what a value opens.
type reach int

const (
	unknown     reach = iota
	inside            // a service of the stack
	ownKey            // the app itself, as the key that signs its cookies does
	addressOnly       // nothing, but it names a server outside the stack
	outside
)

// minSearched is the length from which a credential is looked for in any text. Shorter ones are often words, such as "postgres".
const minSearched = 10

// Find returns the leaks, sorted. allowed has the sources whose values previews may have.
func Find(production, preview Stack, allowed []string) []Leak {
	copies := preview.usesByValue()
	var found []Leak
	for value, original := range production.usesByValue() {
		if isAllowed(original, allowed) {
			continue
		}
		if copies[value] == nil && isSearched(value, original) {
			copies[value] = preview.search(value)
		}
		for _, u := range copies[value] {
			if u.reach == inside && !opensOutside(original) {
				continue
			}
			sameSource := slices.IndexFunc(original, func(o use) bool { return o.source == u.source })
			found = append(found, Leak{Source: original[max(0, sameSource)].source, Place: u.source, Service: u.service, Outside: u.reach == outside})
		}
	}
	slices.SortFunc(found, func(a, b Leak) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Service, b.Service), cmp.Compare(a.Place, b.Place))
	})
	return mergeEqual(found)
}

func isAllowed(uses []use, allowed []string) bool {
	return slices.ContainsFunc(uses, func(u use) bool { return slices.Contains(allowed, u.source) })
}

func opensOutside(uses []use) bool {
	return slices.ContainsFunc(uses, func(u use) bool { return u.reach == outside })
}

// isSearched reports whether a value of production is looked for in any text.
func isSearched(value string, uses []use) bool {
	return opensOutside(uses) && len(value) >= minSearched
}

// mergeEqual leaves one leak for a place that has several values, as a file may.
func mergeEqual(sorted []Leak) (merged []Leak) {
	for _, leak := range sorted {
		if len(merged) > 0 {
			last := &merged[len(merged)-1]
			if last.Source == leak.Source && last.Service == leak.Service && last.Place == leak.Place {
				last.Outside = last.Outside || leak.Outside
				continue
			}
		}
		merged = append(merged, leak)
	}
	return merged
}

// use is one place where a service has a credential or an outside address.
type use struct {
	service, source, value string
	reach                  reach
}

// uses returns those of all services. None has an unknown reach.
func (s Stack) uses() (all []use) {
	for _, service := range s.Services {
		for _, scope := range service.scopes() {
			for i, set := range scope {
				for value, reach := range s.credentialsIn(service, scope, i) {
					all = append(all, use{service.Key, set.source, value, reach})
				}
			}
		}
	}
	// A client's password often says nothing about its server, but the same value is also given to that server.
	known := map[string]reach{}
	for _, u := range all {
		if u.reach == inside || u.reach == ownKey {
			known[u.value] = u.reach
		}
	}
	for i, u := range all {
		if u.reach == unknown {
			all[i].reach = cmp.Or(known[u.value], outside)
		}
	}
	return all
}

func (s Stack) usesByValue() map[string][]use {
	byValue := map[string][]use{}
	for _, u := range s.uses() {
		byValue[u.value] = append(byValue[u.value], u)
	}
	return byValue
}

// search finds a credential that stands under a name or in a form that does not give it away.
func (s Stack) search(value string) (found []use) {
	for _, service := range s.Services {
		look := func(source, text string) {
			if strings.Contains(text, value) {
				found = append(found, use{service.Key, source, value, outside})
			}
		}
		for _, variable := range service.Env {
			name, text, _ := strings.Cut(variable, "=")
			look(name, text)
		}
		look(service.commandSource(), strings.Join(service.Command, " "))
		for _, file := range service.Files {
			look(file.Source, file.Content)
		}
	}
	return found
}

// reachOfHost tells where a host leads. An empty one stands for a local file or socket.
func (s Stack) reachOfHost(host string) reach {
	if addr, err := netip.ParseAddr(host); err == nil && (addr.IsLoopback() || addr.IsUnspecified()) {
		return inside
	}
	isHost := func(own string) bool { return strings.EqualFold(own, host) || strings.EqualFold("tasks."+own, host) }
	if host == "" || host == "localhost" || slices.ContainsFunc(s.Hosts, isHost) {
		return inside
	}
	return outside
}
