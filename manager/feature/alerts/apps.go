package alerts

import (
	"skein/manager/api/alert"
	"skein/manager/api/health"
)

// kindOf has the reasons that are alerts of a service. Volumes and backups have alerts of their own.
var kindOf = map[health.Code]string{
	health.CrashLoop: alert.CrashLoop,
	health.NoTask:    alert.ServiceDown,
	health.Requests:  alert.Requests,
	health.Unhealthy: alert.Unhealthy,
	health.Memory:    alert.Memory,
	health.JobFailed: alert.Cron,
	health.JobHangs:  alert.Cron,
}

// service turns a judgement into alerts. One that is not complete ends none.
func (f *findings) service(s health.Service, stack string, complete bool) {
	of := func(kind string) alert.Alert {
		return alert.Alert{Kind: kind, ObjectType: "service", ObjectID: s.ID, Object: s.Name, Stack: stack}
	}
	for _, r := range s.Reasons {
		switch kind := kindOf[r.Code]; {
		case kind == "":
		case kind == alert.Requests && s.Has(health.NoTask): // one cause, one alert
			f.keep(of(kind))
		default:
			f.raise(of(kind), "%s. See: skein why %s", r.Text, s.Name)
		}
	}
	for _, code := range s.Unsure {
		f.keep(of(kindOf[code]))
	}
	if !complete {
		for _, kind := range kindOf {
			f.keep(of(kind))
		}
	}
}
