package apps

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/slots"
	"skein/manager/diagnose"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/decision"
)

const (
	maxWitnesses = 3
	maxLogLine   = 240 // characters
	// A report waits at most logWait for at most maxLogReads services. The others get their line with a later one.
	logWait     = 2 * time.Second
	maxLogReads = 16
	// A line is kept for logLife. A log without one is read again before an alert can fire.
	logLife      = time.Minute
	emptyLogLife = 10 * time.Second
)

// logged are the conditions that a program's log may explain.
var logged = []health.Code{
	health.NoTask, health.FewTasks, health.CrashLoop, health.Unhealthy, health.Memory,
	health.Requests, health.Hangs, health.Refuses, health.JobFailed, health.NoNetwork,
}

// logLines keeps the lines that were read lately, so that frequent reports cost the nodes nothing.
type logLines struct {
	mu    sync.Mutex
	lines map[logKey]logLine
}

type logKey struct {
	serviceID string
	revision  uint64
}

type logLine struct {
	text    string
	expires time.Time
}

// noteWitness remembers where the log of a slot is.
func (v *verdict) noteWitness(slot []store.TaskRef) {
	for _, t := range slot[max(0, len(slot)-2):] {
		switch {
		case slots.HasFailed(t.State()):
			others := slices.DeleteFunc(v.witnesses, func(id string) bool { return id == t.NodeID() })
			v.witnesses = slices.Insert(others[:min(len(others), maxWitnesses-1)], 0, t.NodeID())
		case len(v.witnesses) < maxWitnesses && t.State() >= api.TaskStarting && !slices.Contains(v.witnesses, t.NodeID()):
			v.witnesses = append(v.witnesses, t.NodeID())
		}
	}
}

// quoteLogs adds a line of the log to the reasons that one may explain. No log of a healthy service is read.
func (j *Judge) quoteLogs(ctx context.Context, services map[string]*verdict, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, logWait)
	defer cancel()
	known := j.logLines.current(now)
	var reads sync.WaitGroup
	started := 0
	for _, v := range services {
		key := logKey{v.ID, v.svc.Revision}
		if line, ok := known[key]; ok {
			v.quote(line.text)
		} else if v.Has(logged...) && started < maxLogReads {
			started++
			reads.Go(func() {
				text := j.readLogLine(ctx, v)
				j.logLines.keep(key, text, now)
				v.quote(text)
			})
		}
	}
	reads.Wait()
}

func (v *verdict) quote(line string) {
	for i, r := range v.Reasons {
		if slices.Contains(logged, r.Code) {
			v.Reasons[i].Log = line
		}
	}
}

func (l *logLines) current(now time.Time) map[logKey]logLine {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.lines, func(_ logKey, line logLine) bool { return !now.Before(line.expires) })
	return maps.Clone(l.lines)
}

func (l *logLines) keep(key logKey, text string, now time.Time) {
	life := logLife
	if text == "" {
		life = emptyLogLife
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lines == nil {
		l.lines = map[logKey]logLine{}
	}
	l.lines[key] = logLine{text, now.Add(life)}
}

func (j *Judge) readLogLine(ctx context.Context, v *verdict) string {
	// What an earlier version has written explains nothing.
	since := time.Unix(0, max(v.now.Add(-longWindow).UnixNano(), v.svc.UpdateStatus.GetStarted()))
	for _, node := range v.witnesses {
		line := diagnose.TellingLine(j.Log(ctx, node, v.Name, since), v.Service)
		if line != "" {
			// It is cut only afterwards, since half a credential would not be recognized.
			j.Store.View(func(tx store.ReadTx) { line = appvars.ConfidentialInAlerts(tx, v.svc).Text(line) })
			return decision.OneLine(line, maxLogLine)
		}
	}
	return ""
}
