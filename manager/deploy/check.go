package deploy

import (
	"context"

	"skein/manager/api/project"
	"skein/manager/control"
	"skein/manager/feature"
)

func check(_ context.Context, r feature.Request) (any, error) {
	var c project.Check
	if err := r.Decode(&c); err != nil {
		return nil, err
	}
	return control.Check(c), nil
}
