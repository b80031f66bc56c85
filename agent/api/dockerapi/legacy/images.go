package legacy

import "github.com/moby/moby/api/types/image"

// sizeMinor is the first API version whose images have no VirtualSize.
const sizeMinor = 44

// Image returns the inspection of an image as a client of that version reads it. Docker sends Parent at every version.
func Image(minor int, img image.InspectResponse, parent string) any {
	out := struct {
		image.InspectResponse
		Parent      string `json:",omitempty"`
		VirtualSize *int64 `json:",omitempty"`
	}{InspectResponse: img, Parent: parent}
	if minor < sizeMinor {
		out.VirtualSize = &img.Size
	}
	return out
}

// Images does the same for a list.
func Images(minor int, list []image.Summary) any {
	if minor >= sizeMinor {
		return list
	}
	type summary struct {
		image.Summary
		VirtualSize int64
	}
	out := make([]summary, len(list))
	for i, img := range list {
		out[i] = summary{img, img.Size}
	}
	return out
}
