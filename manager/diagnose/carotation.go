package diagnose

import (
	"slices"

	"skein/manager/api/carotation"
)

// checkCARotation names the nodes that keep a rotation of the root certificate from ending.
func (e *examination) checkCARotation() []Finding {
	awaited := carotation.Awaited(orZero(e.info.Swarm.Cluster), e.nodes)
	if len(awaited) == 0 {
		return nil
	}

	fix := Fix{Note: carotation.SlowAdvice}
	if slices.ContainsFunc(awaited, carotation.IsDown) {
		fix.Note = carotation.DownAdvice
	}
	finding := advice("ca-rotation", fix, "the old root certificate stays trusted while the CA rotation waits for these nodes")
	return about("cluster", finding.With(carotation.Names(awaited)...))
}
