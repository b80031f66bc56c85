package review

import (
	"fmt"

	"skein/manager/api/project"
	"skein/manager/placement"
	"skein/manager/volumes"
)

// OtherDataNotices says which services a rollback would take off the data that they have written. It finds what the rule replaced-storage
// does, and refuses nothing: the older data may be just what its user wants.
func (c *Change) OtherDataNotices() (notices []project.PlanNotice) {
	catalog := volumes.Open(c.Cluster, placement.Fits)
	for _, l := range c.losses(catalog) {
		isInContainer := l.Name() == "" // No new task has those files, whatever it mounts.
		goesAlong := catalog.ReturnsToAnonymous(l.Written, c.Cluster.ServiceByName(l.service))
		if isInContainer || goesAlong || !c.confirms(c.doubtOf(l)) {
			continue
		}

		use := fmt.Sprintf("would use %s for %s", l.Next, l.Path)
		if l.Kind == volumes.Unmounted {
			use = "would have no volume at " + l.Path
		}
		text := fmt.Sprintf("service %s %s. What it has written to %s is kept, but will not be in use there", l.service, use, l.Written)
		notices = append(notices, project.PlanNotice{Severity: project.Warns, Code: project.RiskOtherData, Text: text, AboutData: true})
	}
	return notices
}
