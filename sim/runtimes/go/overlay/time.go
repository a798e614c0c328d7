// Added to package time. The time zones are part of the module, so the host's files never affect a run.

package time

import (
	"syscall"
	_ "time/tzdata"
)

// simInitLocal returns whether TZ names a time zone, which is then the local one.
func simInitLocal() bool {
	name, _ := syscall.Getenv("TZ")
	if name != "" && name[0] == ':' {
		name = name[1:]
	}
	const folder = "/usr/share/zoneinfo/"
	if len(name) > len(folder) && name[:len(folder)] == folder {
		name = name[len(folder):]
	}
	if name == "" {
		return false
	}
	zone, err := loadLocation(name, nil)
	if err == nil {
		localLoc = *zone
	}
	return err == nil
}
