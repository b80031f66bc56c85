package main

import (
	"slices"
	"testing"
)

func TestMediansAreTakenForEachPieceOfWork(t *testing.T) {
	got := medians([][]cost{
		{{name: "a", cpu: 9, wall: 90}, {name: "b", cpu: 2, wall: 20}},
		{{name: "a", cpu: 1, wall: 10}, {name: "b", cpu: 7, wall: 70}},
		{{name: "a", cpu: 4, wall: 40}, {name: "b", cpu: 1, wall: 10}},
	})
	want := []cost{{name: "a", cpu: 4, wall: 40, least: 1, most: 9}, {name: "b", cpu: 2, wall: 20, least: 1, most: 7}}
	if !slices.Equal(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}
