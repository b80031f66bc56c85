package member

import "skein/manager/store/appvars"

// LogHider returns the function that hides values and secrets in one stream of a service's log. Only a manager knows them.
func (c *Cluster) LogHider(serviceID string) (func(line string) string, error) {
	n, err := c.managerNode()
	if err != nil {
		return nil, err
	}
	hider, err := appvars.NewLogHider(n.manager.Store(), serviceID)
	if err != nil {
		return nil, err
	}
	return hider.Hide, nil
}
