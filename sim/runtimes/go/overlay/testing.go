// Added to package testing. The time in which a goroutine was stalled does not count toward -timeout.

package testing

import "time"

// simStalledNs returns for how long at least one goroutine has been stalled so far.
//
//go:wasmimport detcd stalled_ns
func simStalledNs() float64

// simAlarmSet reports that the last timer is that of -timeout, so stalls need not spare it.
//
//go:wasmimport detcd alarm_set
func simAlarmSet()

func simPostponed(deadline time.Time) time.Time { return deadline.Add(time.Duration(simStalledNs())) }

// simPostponeAlarm sets the alarm again and returns true, unless the tests have really used up their time.
func (m *M) simPostponeAlarm(deadline time.Time) bool {
	left := time.Until(simPostponed(deadline))
	if left > 0 {
		m.timer.Reset(left)
		simAlarmSet()
	}
	return left > 0
}
