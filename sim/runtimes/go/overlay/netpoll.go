// Replaces the network poller of package runtime. It is edge-triggered, like epoll. Instead of blocking, it
// pauses the process.

package runtime

import "unsafe"

// simMustPause is the result of simPoll if there is no event. An event is twice a descriptor plus 1, or a goroutine's
// address.
const simMustPause = 2

//go:wasmimport detcd poll
func simPoll(delayNs float64) uint32

// By descriptor.
var simPolled []*pollDesc

func netpollinit()                         {}
func netpollBreak()                        {}
func netpollarm(*pollDesc, int)            {}
func netpollIsPollDescriptor(uintptr) bool { return false }

func netpollopen(fd uintptr, pd *pollDesc) int32 {
	for uintptr(len(simPolled)) <= fd {
		simPolled = append(simPolled, nil)
	}
	simPolled[fd] = pd
	return 0
}

func netpollclose(fd uintptr) int32 {
	simPolled[fd] = nil
	return 0
}

func netpoll(delay int64) (ready gList, waiters int32) {
	for ; delay != 0 || simShared.hasEvents; delay = 0 {
		event := uintptr(simPoll(float64(delay)))
		switch fd := event >> 1; {
		case event == simMustPause:
			simPause()
		case event&1 == 0:
			ready.push((*g)(unsafe.Pointer(event)))
			waiters--
		case fd < uintptr(len(simPolled)) && simPolled[fd] != nil:
			waiters += netpollready(&ready, simPolled[fd], 'r'+'w')
		}
	}
	return ready, waiters
}
