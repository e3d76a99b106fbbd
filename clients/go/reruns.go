package norikv

import "fmt"

// AttemptsOption is an option of transactions and updates. See [MaxAttempts].
type AttemptsOption struct{ count int }

// MaxAttempts limits how often the function of a transaction or an update runs. A conflict of the last run fails the
// call with [ErrConflict]. By default only the deadline limits the runs.
func MaxAttempts(count int) AttemptsOption { return AttemptsOption{count} }

// reruns is the state that the runs of one call of Transact or Update share. clients/views.md has the rules.
type reruns struct {
	subject     string
	maxAttempts int
	conflicts   int
	levels      []LevelOption
}

func (r *reruns) limit(option AttemptsOption) error {
	if r.maxAttempts = option.count; option.count < 1 {
		return invalid("MaxAttempts is %d; it must be at least 1", option.count)
	}
	return nil
}

func (r *reruns) readAt(option LevelOption) error {
	r.levels = append(r.levels, option)
	return nil
}

// countConflict returns an error if the call must end.
func (r *reruns) countConflict(conflict, key string) error {
	if r.conflicts++; r.conflicts == r.maxAttempts {
		message := fmt.Sprintf("%s, and MaxAttempts is %d. %s", conflict, r.maxAttempts, r.outcome())
		return &Error{Code: ErrConflict, Message: message, Key: key}
	}
	return nil
}

func (r *reruns) outcome() string { return "The " + r.subject + " was not applied" }
