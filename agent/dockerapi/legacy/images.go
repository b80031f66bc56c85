package legacy

import "github.com/moby/moby/api/types/image"

// sizeMinor is the first API version whose images have no VirtualSize.
const sizeMinor = 44

// Image returns the inspection of an image as a client of that version reads it.
func Image(minor int, img image.InspectResponse) any {
	if minor >= sizeMinor {
		return img
	}
	return struct {
		image.InspectResponse
		VirtualSize int64
	}{img, img.Size}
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
