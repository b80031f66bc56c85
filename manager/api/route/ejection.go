package route

// Symptom is what a task did while other tasks of its service answered well.
type Symptom string

// The symptoms.
const (
	SymptomErrors   Symptom = "errors"   // a status of 500 or above, or a broken connection
	SymptomTimeouts Symptom = "timeouts" // no answer in time
	SymptomSlow     Symptom = "slow"     // answers that take many times as long as those of the others
)

// Ejection says that a proxy avoids a task, and has had no good answer from it since.
type Ejection struct {
	Task    string
	Symptom Symptom
}
