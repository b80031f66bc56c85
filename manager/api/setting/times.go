package setting

import "skein/manager/api/schedule"

// Times reads a schedule in its time zone. Its Error names whichever of the two labels is wrong.
func Times(labels map[string]string, item string, expression, zone Of[string]) (schedule.Schedule, error) {
	zoneItem := item
	if zone.placeholder == "" {
		zoneItem = "" // One zone holds for all schedules of the group.
	}
	zoneName := zone.GetFor(labels, zoneItem)
	times, err := schedule.Parse(expression.GetFor(labels, item), zoneName)
	if err == nil {
		return times, nil
	}
	if _, err := schedule.Parse("@daily", zoneName); err != nil {
		return times, Errorf(zone.Label(zoneItem), "%w", err)
	}
	return times, Errorf(expression.Label(item), "%w", err)
}
