package headroom

import (
	"fmt"
	"testing"

	"skein/manager/placement"
)

func TestSettle(t *testing.T) {
	memory := func(available, total int64) Reading {
		return Reading{AvailableMemory: available << 20, TotalMemory: total << 20}
	}
	tests := []struct {
		name        string
		readings    []Reading
		short, full bool
	}{
		{name: "an empty small node", readings: []Reading{memory(800, 1000)}},
		{name: "a small node with a database", readings: []Reading{memory(280, 1000)}, short: true},
		{name: "a busy large node", readings: []Reading{memory(2000, 16000)}},
		{name: "no figures", readings: []Reading{memory(280, 1000), {}}},
		{name: "a little down", readings: []Reading{memory(510, 1000), memory(490, 1000)}},
		{name: "a little up", readings: []Reading{memory(490, 1000), memory(510, 1000)}, short: true},
		{name: "small changes add up", readings: []Reading{memory(510, 1000), memory(470, 1000), memory(430, 1000)}, short: true},
		{name: "a disk that fills", readings: []Reading{{DiskPercent: 89}}},
		{name: "a disk just below the mark again", readings: []Reading{{DiskPercent: 90}, {DiskPercent: 88}}, full: true},
		{name: "a disk that was cleaned", readings: []Reading{{DiskPercent: 90}, {DiskPercent: 84}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var room placement.NodeRoom
			for _, reading := range test.readings {
				room = settle(room, reading)
			}
			if room.ShortOfMemory != test.short || room.DiskNearlyFull != test.full {
				t.Errorf("got %+v", room)
			}
		})
	}
}

func TestShortage(t *testing.T) {
	use := memoryUse{
		nodes:   map[string]Reading{"a": {AvailableMemory: 250, TotalMemory: 1000}, "b": {AvailableMemory: 900, TotalMemory: 1000}, "blind": {}},
		perTask: map[string]int64{"web": 100, "api": 200, "search": 300},
	}
	adds := func(service, node string, count int) Growth {
		return Growth{ServiceID: service, Added: map[string]int{node: count}}
	}
	overlaps := func(service string) Growth { return Growth{ServiceID: service, Overlaps: map[string]int{"a": 1}} }

	const fits = "[] need 0, have 0"
	tests := []struct {
		name   string
		growth []Growth
		want   string
	}{
		{"two fit", []Growth{adds("web", "a", 2)}, fits},
		{"room elsewhere does not help", []Growth{adds("web", "a", 3), adds("web", "b", 3)}, "[a] need 300, have 250"},
		{"services add up", []Growth{adds("web", "a", 1), adds("api", "a", 1)}, "[a] need 300, have 250"},
		{"removed tasks make room", []Growth{adds("web", "a", 3), adds("api", "a", -1)}, fits},
		{"no room for two", []Growth{overlaps("search")}, "[a] need 300, have 250"},
		{"two at once", []Growth{{ServiceID: "api", Overlaps: map[string]int{"a": 2}}}, "[a] need 400, have 250"},
		{"updates may take turns", []Growth{overlaps("web"), overlaps("api")}, fits},
		{"a service without measurements", []Growth{adds("new", "a", 99)}, fits},
		{"nodes without measurements", []Growth{adds("web", "blind", 99), adds("web", "silent", 99)}, fits},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			short := use.shortage(test.growth)
			if got := fmt.Sprintf("%v need %d, have %d", short.nodes, short.needed, short.available); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
