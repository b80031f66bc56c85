package diagnose

import (
	"net/url"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
)

// hideInLogs hides credentials in the lines that findings quote. A manager has done so already, unless it runs 0.15.0 or earlier.
func (c *cluster) hideInLogs(found []Finding) {
	var values *redact.Values
	for i, f := range found {
		var lines []string
		for _, line := range f.Logs {
			if values == nil {
				values = c.confidential()
			}
			lines = append(lines, values.Text(line))
		}
		found[i].Logs = lines
	}
}

// confidential returns the values of the tasks whose logs were read, as far as the caller may know them.
func (c *cluster) confidential() *redact.Values {
	values := &redact.Values{}
	asked := map[string]bool{}
	for _, t := range c.logged {
		container := orZero(t.Spec.ContainerSpec)
		values.AddEnvironment(container.Env)
		stack := container.Labels[api.StackLabel]
		if stack == "" || asked[stack] {
			continue
		}
		asked[stack] = true
		// A reader is refused, and is left with the guess. That gives nothing away: the lines come from a log that the caller may read.
		var record project.Record
		_ = c.src.get(c.ctx, extraWait, "/skein/stacks/"+url.PathEscape(stack)+"/record?"+redact.Query, &record)
		for _, v := range record.Variables {
			values.AddVariables(map[string]string{v.Name: v.Value})
		}
		values.AddVariables(orZero(record.Source).Values)
	}
	if len(values.Confidential) > 0 {
		for _, s := range c.allServices() {
			if asked[s.Spec.Labels[api.StackLabel]] {
				values.AddPublic(&s.Spec)
			}
		}
	}
	return values
}
